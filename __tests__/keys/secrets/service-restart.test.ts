/** A rotation restarts the blocks of `services` that read the secret. The jobs and Vault are doubles. */
import { JOBS } from "../../../contracts/services";
import { restartJobs, rotateSecrets } from "../../../scripts/keys/secrets/rotate";
import { putSecrets } from "../../../scripts/keys/secrets/fill";
import { buildSecretCatalog } from "../../../contracts/secrets";
import { SERVICES, withServices } from "../../jobs/support/service-examples";
import { JobsDouble } from "./support/jobs-double";
import { KeyValueDouble } from "./support/vault-double";

const env = withServices(SERVICES);
const options = () => ({
  restarter: new JobsDouble({ [JOBS.postgres]: 1, [JOBS.api]: 1, "gvfx-svc-redis": 1, "gvfx-svc-bot": 1 }),
  say: () => undefined,
});

test("a service's own secret is stored and rotated without another declaration, and restarts only that service", async () => {
  const { store } = new KeyValueDouble().fill("ab".repeat(32));
  const secret = buildSecretCatalog(env).find(({ field }) => field === "REDIS_PASSWORD")!;
  await putSecrets(env, store, new Map([[secret, "first-value"]]));
  expect(
    await rotateSecrets(["REDIS_PASSWORD"], { ...options(), env, store, given: async () => "second-value" }),
  ).toEqual({ written: ["REDIS_PASSWORD"], restarted: ["gvfx-svc-redis"], scheduled: [] });
});

test("services restart after the data plane and before the app", async () => {
  expect(await restartJobs([JOBS.api, "gvfx-svc-bot", JOBS.postgres], options())).toEqual([
    JOBS.postgres,
    "gvfx-svc-bot",
    JOBS.api,
  ]);
});
