/** Asks for the safeguards that no `--set` has configured or declined. No answer leaves a safeguard undecided. */
import type * as z from "zod";
import { findCredentialFields, URL_SECRETS } from "../../../environments/credentials";
import { listUndecidedSafeguards, SAFEGUARDS, type SafeguardId } from "../../../environments/safeguards";
import { environmentSchema, type EnvironmentFile } from "../../../environments/schema";
import { declinedSchema } from "../../../environments/schema/declined";
import { egressSchema } from "../../../environments/schema/egress";
import { valueAtFieldPath } from "../../../environments/schema/paths";
import { parseList } from "../../command/options";
import type { EnvironmentFieldOverride } from "./overrides";
import type { InitQuestionnaire } from "./questions";

const DEAD_MAN_SECRET = { secret: "DEAD_MAN_URL" };
const DEAD_MAN_NOTE = `The URL of the dead man's switch is a secret, so it is not in the file: deploy prompts for ${DEAD_MAN_SECRET.secret}.`;
/** Three independent services, so that a wrong response is outvoted. */
const ADDRESS_SERVICES = ["https://api.ipify.org", "https://checkip.amazonaws.com", "https://ipv4.icanhazip.com"];
const S3_FIELDS = environmentSchema.shape.dataPlane.shape.backup.shape.s3.unwrap().shape;

/**
 * Returns the fields that the answers set, to apply after the operator's own `--set` options.
 * @param file the environment file, with those options applied
 * @param note records a note for the final summary
 */
export async function askForSafeguards(
  file: EnvironmentFile,
  interview: InitQuestionnaire,
  note: (text: string) => void,
): Promise<EnvironmentFieldOverride[]> {
  const answers: EnvironmentFieldOverride[] = [];
  const read = (field: string): unknown =>
    answers.find(({ path }) => path.join(".") === field)?.value ?? valueAtFieldPath(file, field.split("."));
  const set = (field: string, value: unknown): void => void answers.push({ path: field.split("."), value });
  const setTyped = (field: string, value: unknown): void => {
    set(field, value);
    interview.recordTypedField(field, value);
  };
  /** Asks for a field that has no value yet. @returns whether it has one now */
  const ask = async (field: string, question: string, schema: z.ZodType, convert = (text: string): unknown => text) => {
    if (read(field) !== undefined) return true;
    const text = await interview.askUntilValid(
      question,
      (it) => schema.safeParse(convert(it)).error?.issues[0].message,
    );
    if (text) setTyped(field, convert(text));
    return Boolean(text);
  };
  const askWhy = (id: SafeguardId): Promise<boolean> =>
    ask(
      `declined.${id}`,
      `With no ${SAFEGUARDS[id].name}, ${SAFEGUARDS[id].risk}. Enter your reason to go without it, or nothing to decide later: `,
      declinedSchema.shape[id].refine(
        (text) => !text?.includes("://"),
        "must not contain a URL, which may be a secret",
      ),
    );
  const undecided = new Set(listUndecidedSafeguards(file).map(({ id }) => id));

  if (undecided.has("offSiteBackup") || read("dataPlane.backup.s3") !== undefined) {
    const hasBucket = await ask(
      "dataPlane.backup.s3.repository",
      "Enter the S3 bucket of the off-site backup, as https://HOST/BUCKET/FOLDER, or nothing if you have none: ",
      S3_FIELDS.repository,
      (text) => text.replace(/^(?!s3:)/, "s3:"),
    );
    if (hasBucket)
      await ask("dataPlane.backup.s3.region", "Enter the bucket's region, such as us-east-1: ", S3_FIELDS.region);
    else await askWhy("offSiteBackup");
  }

  if (undecided.has("deadManSwitch") && interview.interactive) {
    const answer = await interview.askUntilValid(
      "Do you have a dead man's switch, such as Healthchecks? The deploy will prompt for its URL. Enter yes or no: ",
      (text) => (/^(y|yes|n|no|https?:\/\/.*)$/i.test(text) ? undefined : "must be yes or no"),
    );
    if (!answer || /^n/i.test(answer)) await askWhy("deadManSwitch");
    else setTyped("alerts.deadManUrl", DEAD_MAN_SECRET);
    if (answer?.includes("://")) note(DEAD_MAN_NOTE);
  } else if (typeof read("alerts.deadManUrl") === "string") {
    // Whoever knows the URL can send the heartbeat, and the file is committed.
    set("alerts.deadManUrl", DEAD_MAN_SECRET);
    note(DEAD_MAN_NOTE);
  }
  for (const field of findCredentialFields(file).filter((it) => it in URL_SECRETS && typeof read(it) === "string")) {
    set(field, { secret: URL_SECRETS[field] });
    note(`The URL of ${field} is a secret, so it is not in the file: deploy prompts for ${URL_SECRETS[field]}.`);
  }

  if (undecided.has("exchangeAllowlist") || read("egress") !== undefined) {
    const hasAllowlist = await ask(
      "egress.addresses",
      "Enter the addresses on your exchange API key's IP allowlist, separated by commas, or nothing if it has none: ",
      egressSchema.shape.addresses,
      (text) => parseList(text.replaceAll(/\s+/g, ",")),
    );
    if (!hasAllowlist) await askWhy("exchangeAllowlist");
    else if (read("egress.addressServices") === undefined) {
      set("egress.addressServices", ADDRESS_SERVICES);
      note("The allowlist must have the public addresses of legacy and of both app nodes: doctor checks the nodes'.");
    }
  }
  return answers;
}
