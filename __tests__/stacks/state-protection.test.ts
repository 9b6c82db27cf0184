import { chmodSync, existsSync, mkdirSync, mkdtempSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { findMissingState } from "../../constructs/state/missing-state";
import { makeStatesPrivate } from "../../constructs/state/privacy";
import { production } from "../../environments/example";
import type { Environment } from "../../environments/schema";
import { deployStacks, type DeployStacksOptions } from "../../scripts/deploy/stacks";
import { synthesizeInPlace } from "../../synth";
import { problem } from "../command/support/problem";
import { environment } from "../jobs/support/example-environment";

const env: Environment = {
  ...environment,
  backend: { kind: "local", folder: "states" },
  nomad: { ...environment.nomad, caFile: "ca.pem" },
};
const DEPLOYED = JSON.stringify({ resources: [{ type: "tls_private_key" }] });
const modeOf = (path: string): number => statSync(path).mode & 0o777;

const home = process.cwd();
let folder: string;
beforeEach(() => {
  process.chdir((folder = mkdtempSync(join(tmpdir(), "gvfx-state-"))));
  mkdirSync("states");
  chmodSync("states", 0o755);
  writeFileSync("ca.pem", (production.lease.fallback as { ca: { pem: string } }).ca.pem);
});
afterEach(() => {
  process.chdir(home);
  rmSync(folder, { recursive: true });
});

test.each([undefined, "", '{"resources":[]}'])(
  "a Terraform state file with the content %p counts as lost if a CA file exists, and as a first deploy otherwise",
  (text) => {
    if (text !== undefined) writeFileSync("states/foundation.tfstate", text);
    for (const stack of ["foundation", "app"]) expect(findMissingState(env, stack)).toEqual(problem("state-missing"));
    rmSync("ca.pem");
    expect(findMissingState(env, "foundation")).toBeUndefined();
  },
);

test.each(["foundation", "app"])(
  "the app stack's state is not reported as lost when only the state file of %s exists",
  (stack) => {
    writeFileSync(`states/${stack}.tfstate`, DEPLOYED);
    expect(findMissingState(env, "app")).toBeUndefined();
  },
);

test.each<Environment["backend"]>([
  env.backend,
  { kind: "hcp", hostname: "hcp.invalid", organization: "o", project: "p", workspacePrefix: "gvfx" },
])(
  "deploy stops before planning if the $kind backend's state is empty although a CA file shows an earlier deploy",
  async (backend) => {
    const doubles = {
      terraform: { deployed: async () => [] },
      synthesize: async () => ({}),
      signal: { aborted: false },
    };
    const deploy = deployStacks({ ...env, backend }, ["foundation"], doubles as unknown as DeployStacksOptions);
    await expect(deploy).rejects.toThrow(problem("state-missing", { caFile: "ca.pem" }));
  },
);

test("synth blocks Terraform plans until a lost state file is restored, and makes state files accessible only to their owner", () => {
  rmSync("states", { recursive: true });
  const stack = join(synthesizeInPlace(env), "stacks", "foundation");
  expect([existsSync(join(stack, "missing-state.tf.json")), modeOf("states")]).toEqual([true, 0o700]);

  const files = ["states/foundation.tfstate", "states/app.tfstate.backup", join(stack, "errored.tfstate")];
  for (const file of files) writeFileSync(file, DEPLOYED, { mode: 0o644 });
  chmodSync("states", 0o755);
  synthesizeInPlace(env);
  expect(["states", ...files].map(modeOf)).toEqual([0o700, 0o600, 0o600, 0o600]);
  // errored.tfstate may be newer than the restored state.
  expect(existsSync(join(stack, "missing-state.tf.json"))).toBe(true);
  rmSync(files[2]);
  synthesizeInPlace(env);
  expect(existsSync(join(stack, "missing-state.tf.json"))).toBe(false);
});

test("a state folder that also holds other files keeps its permissions, while its state files get mode 0600", () => {
  for (const file of ["states/notes.md", "states/app.tfstate"]) writeFileSync(file, "", { mode: 0o644 });
  makeStatesPrivate(env);
  expect(["states", "states/app.tfstate"].map(modeOf)).toEqual([0o755, 0o600]);
});
