import { App } from "cdktf";
import { SECRETS, type Secret } from "../../contracts/secrets";
import { JOBS } from "../../contracts/services";
import { declareStacks } from "../../synth";
import { environment } from "../jobs/support/example-environment";
import { problem } from "../command/support/problem";

test.each([
  [JOBS.worker, "app/worker", "NEW_TOKEN", true],
  [JOBS.api, "app/trading", "BINGX_API", false],
  [JOBS.guardian, "ops/alert", "ALERT", false],
  [JOBS.postgres, "ops/other", "POSTGRES_PASSWORD", true],
  [JOBS.gateway, "ops/gateway", "NEW_TOKEN", true],
])(
  "synth fails if job %s is declared a reader of the secret at %s, field %s, but none of its templates reads that secret",
  (job, path, field, required) => {
    const catalog = SECRETS as Secret[];
    catalog.push({ field, path, readers: [job], origin: "operator", required, purpose: "a planted defect" });
    try {
      expect(() => declareStacks(new App(), environment)).toThrow(
        // For the app's secrets, the app's contract fails first.
        path.startsWith("app/")
          ? `${field} is not in the contract`
          : problem("secret-not-delivered", { undelivered: [{ job, field }] }),
      );
    } finally {
      catalog.pop();
    }
  },
);
