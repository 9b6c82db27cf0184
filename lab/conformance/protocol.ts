/** Conformance checks of a new instance: authentication, routes, error messages and environment variables. */
import { parseJson } from "../../scripts/command/json";
import { computeAdminKey, parseInstanceSecret } from "../../scripts/systems/convex/admin-key";
import { callFunction, functionUrl } from "../../scripts/systems/convex/functions";
import { cancelExportUrlPath, ConvexTransferClient } from "../../migration/systems/convex-transfer";
import { createConvexQueryClient } from "../../scripts/systems/convex/queries";
import { request, type HttpResponse } from "../../scripts/systems/http";
import { requireEqual, requireFailure, type ConformanceCheck, type ConformanceContext } from "./check";

const TEST_VARIABLE_NAME = "GVFX_CONFORMANCE";

function listTablesWithKey({ instance, signal }: ConformanceContext, key: string): Promise<string[]> {
  return new ConvexTransferClient({ ...instance.access, adminKey: async () => key }, { signal }).tables();
}

/** Asserts that a Convex function call failed: status 200, with `reason` as the error's second line. @throws Error */
function requireFunctionError({ status, text }: HttpResponse, reason: string): void {
  const { errorMessage = text } = (parseJson(text) ?? {}) as { errorMessage?: string };
  const lines = errorMessage.replace(/ID: \w+/, "ID: …").split("\n", 2);
  requireEqual("status and error message", [status, ...lines], [200, "[Request ID: …] Server Error", reason]);
}

export function createDerivedAdminKeyCheck(secret: string): ConformanceCheck {
  return {
    what: "an admin key computed from the instance secret is accepted",
    async run(context) {
      const name = await context.instance.access.instanceName();
      await listTablesWithKey(context, computeAdminKey(name, parseInstanceSecret(secret)));
    },
  };
}

export const PROTOCOL_CHECKS: readonly ConformanceCheck[] = [
  {
    what: "another admin key is refused with 401; without a key, a system query fails and an admin route answers 403",
    async run(context) {
      const { instance, signal } = context;
      const other = (await instance.access.adminKey()).replace(/.$/, (last) => (last === "0" ? "1" : "0"));
      await requireFailure(listTablesWithKey(context, other), /refuses the admin key \(status 401\)/);
      const { address } = instance.access;
      const query = await callFunction(address, "query", "_system/cli/queryImport:list", {}, { signal });
      requireFunctionError(query, "Operation query not permitted");
      const { status } = await request(`${address}${cancelExportUrlPath("x")}`, { method: "POST", signal });
      requireEqual("status of an admin route without a key", status, 403);
    },
  },
  {
    what: "no table or function exists before a deploy, and an error's reason is on its second line",
    async run({ instance, signal }) {
      const { address } = instance.access;
      requireEqual("tables", await instance.tables(), []);
      const query = await callFunction(address, "query", "e2e:ping", {}, { signal });
      requireFunctionError(query, "Could not find public function for 'e2e:ping'.");
      await requireFailure(instance.call("query", "e2e:ping", {}), /functions are not deployed/);
      await requireFailure(
        createConvexQueryClient(address, signal).query("e2e:ping", {}),
        /functions are not deployed/,
      );
    },
  },
  {
    what: "a function call without the JSON content type is refused",
    async run({ instance, signal }) {
      const body = JSON.stringify({ path: "e2e:ping", args: {} });
      const { status } = await request(functionUrl(instance.access.address, "query"), { method: "POST", body, signal });
      requireEqual("status", status, 400);
    },
  },
  {
    what: "there is no evaluate_schema route, so the CLI deploys without its checks of large tables",
    run: async ({ instance }) => requireEqual("has the route", await instance.hasSchemaEvaluation(), false),
  },
  {
    what: "environment variables are kept, including multi-line values",
    async run({ cli, instance }) {
      const value = "one 'two'\n$three = \"four\"";
      await cli.setEnvironment({ [TEST_VARIABLE_NAME]: value });
      requireEqual("value", (await instance.environment()).get(TEST_VARIABLE_NAME), value);
      await cli.removeEnvironment(TEST_VARIABLE_NAME);
      requireEqual("value after its removal", (await instance.environment()).get(TEST_VARIABLE_NAME), undefined);
    },
  },
];
