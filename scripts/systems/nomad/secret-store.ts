/** Stores secrets in Nomad Variables, one variable for each secret path in contracts/secrets.ts. */
import { z } from "zod";
import { ProblemError } from "../../../contracts/problem";
import { getSecretVariablePath } from "../../../contracts/secrets";
import { secretHistoryVariable } from "../../../constructs/access/secret-rights";
import { errorMessage } from "../../command/format";
import { RejectedToken } from "../credentials";
import { parseJsonBody, type HttpResponse } from "../http";
import {
  SecretWriteConflict,
  SecretAccessDenied,
  secretDisplayPath,
  type SecretFields,
  type SecretListing,
  type SecretStore,
  type StoredSecret,
} from "../secret-store";
import { extractServerErrorMessage, requireStatus200OrThrowServerReason } from "../store-error";
import { NomadApi, type NomadEndpoint } from "./api";
import { variableSchema } from "./schemas";
import { NomadVariablesClient } from "./variables";

/**
 * Dummy item for a path without secrets. Nomad rejects a variable without items, and a template blocks on a missing
 * variable.
 */
const PLACEHOLDER = "PLACEHOLDER";
/** Nomad's limit for the keys and values of one variable. */
const MAX_BYTES = 64 * 1_024;
const NOMAD_STORE_SETTINGS = {};

const storedSchema = variableSchema.extend({ ModifyIndex: z.number() });

export class NomadSecretStore implements SecretStore {
  private readonly api: NomadApi;

  constructor(endpoint: NomadEndpoint) {
    this.api = new NomadApi(endpoint);
  }

  async read(path: string): Promise<StoredSecret | undefined> {
    // Try the next server after a short delay (a hedged request): a restore reads secrets while the data node, often
    // the first server, is down.
    const response = await this.api.send(`/v1/var/${getSecretVariablePath(path)}`, { hedged: true });
    if (response.status === 404) return undefined;
    if (response.status === 403) throw await this.explainDenial(path, "read", response);
    const what = `Nomad's ${getSecretVariablePath(path)}`;
    const { Items, ModifyIndex } = storedSchema.parse(
      parseJsonBody(requireStatus200OrThrowServerReason(response, what), what),
    );
    const fields = Object.fromEntries(Object.entries(Items).filter(([name]) => name !== PLACEHOLDER));
    return { fields, version: ModifyIndex };
  }

  async write(path: string, fields: SecretFields, before: StoredSecret | undefined): Promise<void> {
    const items = { ...before?.fields, ...fields };
    refuseOversized(path, items);
    // Nomad keeps no earlier versions of a variable, so save a copy before overwriting it. A check-and-set conflict
    // means that the copy already exists.
    if (before && replacesValue(before.fields, fields))
      await this.put(path, secretHistoryVariable(path, before.version), before.fields, 0);
    const content = Object.keys(items).length > 0 ? items : { [PLACEHOLDER]: "empty" };
    if (await this.put(path, getSecretVariablePath(path), content, before?.version ?? 0)) return;
    // A write that is resent after a lost response conflicts with its own first attempt, so report a conflict only if
    // the stored fields differ.
    const now = await this.read(path);
    if (!now || Object.entries(fields).some(([name, value]) => now.fields[name] !== value))
      throw new SecretWriteConflict(NOMAD_STORE_SETTINGS, path);
  }

  async list(folder: string): Promise<SecretListing> {
    let paths: string[] = [];
    try {
      const variables = await new NomadVariablesClient(this.api.endpoint).list(
        getSecretVariablePath(folder).slice(0, -1),
      );
      paths = variables.map((variable) => variable.slice(getSecretVariablePath("").length));
      // Nomad silently omits variables that the token may not list. To detect that, read a variable that does not
      // exist: this is denied unless the token's ACL policy covers the whole folder.
      await this.read(`${folder}unused-name`);
      return { paths, unlisted: [] };
    } catch (error) {
      const reason = error instanceof SecretAccessDenied ? "this token may not list all of it" : errorMessage(error);
      return { paths, unlisted: [{ path: `${folder}*`, reason }] };
    }
  }

  /**
   * Writes a variable with check-and-set.
   * @param index its expected ModifyIndex; 0 if it must not exist
   * @returns false on a conflict
   */
  private async put(path: string, variable: string, items: SecretFields, index: number): Promise<boolean> {
    const response = await this.api.send(`/v1/var/${variable}?cas=${index}`, {
      method: "PUT",
      body: { Namespace: this.api.endpoint.namespace, Path: variable, Items: items },
    });
    if (response.status === 409) return false;
    if (response.status === 403) throw await this.explainDenial(path, "write", response);
    requireStatus200OrThrowServerReason(response, `Writing Nomad's ${variable}`, Object.values(items));
    return true;
  }

  /**
   * Returns the error for a 403 response. Looks up the token, because Nomad returns 403 both for an unknown token and
   * for a missing permission.
   */
  private async explainDenial(path: string, operation: "read" | "write", denial: HttpResponse): Promise<Error> {
    const { status } = await this.api.send("/v1/acl/token/self");
    if (status !== 403 && status !== 404)
      return new SecretAccessDenied(NOMAD_STORE_SETTINGS, path, operation, extractServerErrorMessage(denial));
    return new RejectedToken(
      "Nomad does not accept the token: it has expired, was replaced, or belongs to another cluster.\n" +
        "Fix: export the operator's token as NOMAD_TOKEN, or unset it to use the one in a local Terraform state",
    );
  }
}

function replacesValue(before: SecretFields, fields: SecretFields): boolean {
  return Object.entries(fields).some(([name, value]) => Object.hasOwn(before, name) && before[name] !== value);
}

function refuseOversized(path: string, items: SecretFields): void {
  const bytes = Buffer.byteLength(Object.entries(items).flat().join(""));
  if (bytes <= MAX_BYTES) return;
  const location = secretDisplayPath(NOMAD_STORE_SETTINGS, path);
  throw new ProblemError(
    "secret-too-large",
    { path: location, bytes },
    `${location} would hold ${bytes} bytes, and a Nomad variable holds at most ${MAX_BYTES}; nothing was written there.\n` +
      `Fix: check that the input contains only the secret`,
  );
}
