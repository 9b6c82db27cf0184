/** Deploys other environments from the lab's laptop to production's machines, which must refuse them. */
import { quoteShellWord } from "../../../contracts/shell";
import { readLabEndpointsAndCredentials } from "../../../lab/systems/credentials";
import { GVFX } from "./acceptance-scenarios";
import { environment, inMachine } from "./lab-fixture";
import { APP_CHECKOUT, onLaptop, type } from "./laptop";

const SECOND_CLONE = "/home/operator/second";
const DEPLOY = `${GVFX} deploy --yes --dotenv ${APP_CHECKOUT}/backend/.env`;
const STAGING = 'import production from "./gvfx.production";\n\nexport default { ...production, name: "staging" };\n';
/** With tags of its own, the plan would already fail on the tailnet policy, and never reach a node. */
const STAGING_WITH_PRODUCTIONS_TAGS = `import production from "./machines";

export default { ...production, name: "staging", tailnet: { ...production.tailnet, tagPrefix: "gvfx" } };
`;

/** Reads what a deploy of foundation changes: each node's files, agent and tags, and Consul's ACLs. */
function readClusterState(nodes: readonly string[]): Promise<string[]> {
  const { token } = readLabEndpointsAndCredentials(environment).consul;
  const script = [
    "systemctl show --property MainPID nomad consul",
    "find /etc/nomad.d /etc/consul.d /var/lib/gvfx-rollout /etc/systemd/system -type f -exec cksum {} + | sort",
    'tailscale status --json | python3 -c \'import json, sys; print(json.load(sys.stdin)["Self"].get("Tags"))\'',
    `export CONSUL_HTTP_TOKEN=${quoteShellWord(token)}`,
    "for kind in policy role auth-method; do consul acl $kind list -meta; done",
  ].join("\n");
  return Promise.all(nodes.map(async (node) => (await inMachine(node, "sh", "-ec", script)).output));
}

/** Runs a line that must fail. @returns its output on one line, because Terraform wraps its errors */
const refused = async (line: string): Promise<string> => (await type(line, { accept: [1] })).replace(/[\s│]+/g, " ");

export async function expectSecondEnvironmentsRefused(nodes: readonly string[]): Promise<void> {
  const before = await readClusterState(nodes);
  try {
    await onLaptop("cat >gvfx.staging.ts", { input: STAGING });
    expect(await refused(`GVFX_ENV=staging ${DEPLOY}`)).toMatch(/server-1, which belongs to "production"/);

    // A clone without production's state, which calls the same machines production, and then staging.
    await onLaptop(
      `git clone -q . ${SECOND_CLONE}; cp -al node_modules ${SECOND_CLONE}; cp gvfx.production.ts images.lock.json ${SECOND_CLONE}`,
    );
    expect(await refused(`cd ${SECOND_CLONE}; ${DEPLOY}`)).toMatch(/belongs to another "production"/);
    await onLaptop(
      `cd ${SECOND_CLONE}; mv gvfx.production.ts machines.ts; rm -rf .gvfx cdktf.out; cat >gvfx.staging.ts`,
      { input: STAGING_WITH_PRODUCTIONS_TAGS },
    );
    const cdktf = "npx --no-install cdktf deploy foundation --auto-approve --skip-provider-lock";
    expect(await refused(`cd ${SECOND_CLONE}; GVFX_ENV=staging ${cdktf}`)).toMatch(
      /belongs to the environment "production", not to "staging"/,
    );
  } finally {
    await onLaptop(`rm -rf gvfx.staging.ts ${SECOND_CLONE}`);
  }
  expect(await readClusterState(nodes)).toEqual(before);
}
