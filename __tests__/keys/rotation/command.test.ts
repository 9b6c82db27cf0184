/** `gvfx rotate` over doubles of Terraform and Nomad. */
import { INITIAL_KEY_ROTATION_STATE } from "../../../contracts/rotation";
import { formatCertificateRenewalWarning } from "../../../scripts/keys/rotation/certificates";
import { rotateCommand } from "../../../scripts/keys/rotation/command";
import { parsed } from "../../command/support/parsed";
import { expectTranscript, type Said } from "../../command/support/transcript";
import { environment } from "../../jobs/support/example-environment";
import { DeployerDouble, FileDouble, NomadDouble } from "./support/doubles";
import { useConsulDouble } from "../../procedure/support/consul-variables";
import { ConsulDouble } from "../../worker/support/consul-double";

const withConsul = useConsulDouble();

let file: FileDouble;
let nomad: NomadDouble;
let deployer: DeployerDouble;
let legacyHolds: boolean;
let expiry: Date | undefined;
let isCaStale: boolean;
beforeEach(() => {
  expiry = undefined;
  file = new FileDouble();
  nomad = new NomadDouble();
  deployer = new DeployerDouble(file, nomad);
  [legacyHolds, isCaStale] = [false, false];
});

let variables: Record<string, string>;
beforeEach(() => void (variables = withConsul()));

async function rotate(...args: readonly string[]): Promise<Said> {
  const [written, errorOutput]: string[][] = [[], []];
  const logError = (line: string): void => void errorOutput.push(line);
  const command = rotateCommand(() => environment, {
    variables,
    logError,
    write: (text) => void written.push(text),
    deployer: () => deployer,
    file: () => file,
    management: () => nomad,
    legacyHolds: async () => legacyHolds,
    certificateExpiry: async () => expiry,
    isCaFileStale: async () => isCaStale,
  });
  await parsed(command.exitOverride().configureOutput({ writeErr: () => undefined }), args, logError);
  const said = { written: written.join("\n"), errorOutput: errorOutput.join("\n"), status: process.exitCode };
  process.exitCode = undefined;
  expect(said.written + said.errorOutput).not.toMatch(/secret-\d/);
  return said;
}
/** Arguments that confirm a rotation outside a lab. */
const CONFIRMED = ["--confirm", environment.name];
const DEPLOY_FAILED = { status: 1, errorOutput: expect.stringContaining("the deploy failed") };

/** Runs the command, and compares its output with the transcript's scene. */
const scene = async (title: string, ...args: readonly string[]): Promise<void> =>
  expectTranscript("rotate", args, await rotate(...args), [], title);

const [second, third] = [
  { accepted: [2], used: 2 },
  { accepted: [3], used: 3 },
];
const stepsOf = (key: "authority" | "gossipKey") =>
  deployer.applies.map(({ rotation }) => [rotation[key].accepted.join("+"), rotation[key].used]);

describe("CA and gossip key", () => {
  test("rotating both together takes three deploys: accept the new keys, use them, then remove the old ones", async () => {
    await scene("", "ca", "gossip-key", ...CONFIRMED);
    for (const key of ["authority", "gossipKey"] as const)
      expect(stepsOf(key)).toEqual([
        ["1+2", 1],
        ["1+2", 2],
        ["2", 2],
      ]);
    expect(file.rotation).toEqual({ ...INITIAL_KEY_ROTATION_STATE, authority: second, gossipKey: second });
  });

  test("rotating only the gossip key leaves the CA unchanged", async () => {
    await rotate("gossip-key", ...CONFIRMED);
    expect(file.rotation).toEqual({ ...INITIAL_KEY_ROTATION_STATE, gossipKey: second });
  });

  test.each([
    ["broken off in the first deploy", 0],
    ["broken off in the second deploy", 1],
    // The rotation file does not record this failure, so the message tells the operator to deploy.
    ["broken off in the last deploy", 2],
  ])("after a rotation was %s, the same command completes it and repeats no step", async (title, failAt) => {
    deployer.failAt = failAt;
    expect(await rotate("ca", ...CONFIRMED)).toMatchObject(DEPLOY_FAILED);
    await scene(title, "ca", ...CONFIRMED);
    if (failAt === 2) await deployer.apply("foundation");
    expect(file.rotation.authority).toEqual(second);
    expect(stepsOf("authority")).toEqual([
      ["1+2", 1],
      ["1+2", 2],
      ["2", 2],
    ]);
  });

  test("a second CA rotation advances from the second generation of the CA to the third", async () => {
    await rotate("ca", ...CONFIRMED);
    await rotate("ca", ...CONFIRMED);
    expect(file.rotation.authority).toEqual(third);
  });

  test("the rotation deploys nothing if the foundation stack has unrelated pending changes", async () => {
    deployer.pending = true;
    await scene("other changes of foundation", "ca", ...CONFIRMED);
    expect([deployer.applies, file.rotation]).toEqual([[], INITIAL_KEY_ROTATION_STATE]);
  });

  test.each([
    ["ca", "deploy foundation"],
    ["management-token", "revert the edit"],
  ])("an interrupted rotation of %s does not deploy an edit that was made since", async (what, fix) => {
    deployer.failAt = 1;
    expect(await rotate(what, ...CONFIRMED)).toMatchObject(DEPLOY_FAILED);
    deployer.pending = true;
    expect(await rotate(what, ...CONFIRMED)).toMatchObject({ status: 1, errorOutput: expect.stringContaining(fix) });
    expect(deployer.applies).toHaveLength(1);
    deployer.pending = false;
    expect((await rotate(what, ...CONFIRMED)).status ?? 0).toBe(0);
  });

  test("a gossip key rotation is refused while a CA rotation is unfinished", async () => {
    deployer.failAt = 1;
    expect(await rotate("ca", ...CONFIRMED)).toMatchObject(DEPLOY_FAILED);
    await scene("another rotation that is under way", "gossip-key", ...CONFIRMED);
    await scene("which are in use");
  });

  test("--write-only records the next rotation step in the rotation file, and deploys nothing", async () => {
    await scene("a step in the file", "ca", "--write-only");
    await rotate("ca", "--write-only");
    await rotate("ca", "--write-only");
    expect([deployer.applies, file.rotation.authority]).toEqual([[], second]);
    await scene("no step in the file", "certificates", "--write-only");
  });
});

describe("the management token", () => {
  test("a targeted apply registers the new Nomad token, a full apply follows, and the old token is revoked", async () => {
    await scene("the management token", "management-token", ...CONFIRMED);
    expect(deployer.applies.map(({ options }) => options.targets?.length ?? 0)).toEqual([2, 0]);
    // The first "close" cleans up after a run that may have been killed.
    expect([[...nomad.tokens], file.rotation.managementToken, nomad.said]).toEqual([
      ["secret-2"],
      2,
      ["close", "open", "close"],
    ]);
  });

  test.each([
    ["its first deploy broken off", 0],
    ["its second deploy broken off", 1],
  ])(
    "after a rotation with %s, the same command completes it, and Nomad's ACL bootstrap is not left enabled",
    async (title, failAt) => {
      deployer.failAt = failAt;
      expect(await rotate("management-token", ...CONFIRMED)).toMatchObject(DEPLOY_FAILED);
      expect(nomad.opened).toBe(false);
      await scene(title, "management-token", ...CONFIRMED);
      expect([[...nomad.tokens], file.rotation.managementToken]).toEqual([["secret-2"], 2]);
    },
  );

  test("the old token remains valid if Nomad refuses to register the new one", async () => {
    nomad.refuses = true;
    const refused = await rotate("management-token", ...CONFIRMED);
    expect(refused).toMatchObject({ status: 1, errorOutput: expect.stringContaining("turned on before") });
    expect([[...nomad.tokens], nomad.opened]).toEqual([["secret-1"], false]);
    // The new secret is in the state, but Nomad does not know it. The same command resumes with the old one.
    nomad.refuses = false;
    await rotate("management-token", ...CONFIRMED);
    expect([[...nomad.tokens], file.rotation.managementToken, nomad.opened]).toEqual([["secret-2"], 2, false]);
  });
});

test("an interrupt stops a rotation between two steps, and the same command resumes it", async () => {
  const apply = deployer.apply.bind(deployer);
  deployer.apply = async (...args) => {
    await apply(...args);
    process.emit("SIGINT");
  };
  await scene("interrupted", "ca", ...CONFIRMED);
  expect(stepsOf("authority")).toEqual([["1+2", 1]]);
  deployer.apply = apply;
  await rotate("ca", ...CONFIRMED);
  expect(file.rotation.authority).toEqual(second);
});

test("with --write-only, the rotation does not switch to the new CA while the CA certificate file is out of date", async () => {
  await rotate("ca", "--write-only");
  isCaStale = true;
  await scene("a stale CA file", "ca", "--write-only");
  expect(file.rotation.authority).toEqual({ accepted: [1, 2], used: 1 });
});

describe("certificates and tokens", () => {
  test("rotate certificates regenerates the nodes' private keys, but not the CA's", async () => {
    await scene("certificates", "certificates", ...CONFIRMED);
    expect(deployer.applies).toMatchObject([
      {
        stack: "foundation",
        options: { replace: ["tls_private_key.pki_server-1-key_1", "tls_private_key.pki_witness-key_1"] },
      },
    ]);
  });

  const replaced = (address: string, before: object, after = before) => ({
    address,
    change: { actions: ["delete", "create"], before, after },
  });
  const issued = { cert_request_pem: "request", ca_cert_pem: "CA", validity_period_hours: 1 };
  const certificate = (changes = {}) => replaced("tls_locally_signed_cert.pki_a", issued, { ...issued, ...changes });
  const delivery = (script: string) =>
    replaced(
      "terraform_data.nodes_turn-a",
      { triggers_replace: { bundle: "b", script: "old" } },
      { triggers_replace: { script } },
    );

  test.each([
    ["a due renewal", 1, [certificate(), delivery("old")]],
    ["a due renewal and a new apply script", 0, [certificate(), delivery("new")]],
    ["a due renewal and a new policy", 0, [certificate(), replaced("nomad_acl_policy.a", {})]],
    ["certificates from another CA", 0, [certificate({ ca_cert_pem: "next" }), delivery("old")]],
    ["a bundle alone", 0, [delivery("old")]],
  ])(
    "with %s pending in the plan, rotate certificates runs %i applies, since it may deploy only certificate renewals",
    async (_, applies, changes) => {
      deployer.planned = changes;
      await rotate("certificates", ...CONFIRMED);
      expect(deployer.applies).toHaveLength(applies);
    },
  );

  test("expired certificates are replaced by a targeted apply, without the full plan that would fail on the expired certificate", async () => {
    expiry = new Date("2020-01-01");
    deployer.plan = () => Promise.reject(new Error("x509: certificate has expired"));
    await scene("expired certificates", "certificates", ...CONFIRMED);
    expect(deployer.applies).toMatchObject([{ options: { targets: ["terraform_data.nodes_turn-server-1_1"] } }]);
  });

  test("gvfx release warns about Nomad's certificates once their renewal is due", () => {
    const due = environment.nomad.certificateRenewal.milliseconds;
    expect(formatCertificateRenewalWarning(environment, new Date(due + 1), 0)).toBeUndefined();
    expect(formatCertificateRenewalWarning(environment, new Date(due), 0)).toContain(
      "rotate certificates --confirm production",
    );
  });

  test.each([
    ["deployer", "foundation", ["nomad_acl_token.deployer"]],
    ["consul-agents", "foundation", ["consul_acl_token.one"]],
    ["cutover-operator", "cutover", ["nomad_acl_token.operator", "consul_acl_token.operator"]],
    ["legacy-lease", "cutover", ["consul_acl_token.legacy"]],
  ] as const)("rotating %s replaces only its ACL tokens, in the stack that owns them", async (name, stack, replace) => {
    await scene(name, name, ...CONFIRMED);
    expect(deployer.applies).toMatchObject([{ stack, options: { replace } }]);
  });

  test("the rotation releases its claim (lock) in Consul even though it revokes the token that acquired the claim", async () => {
    const consul = await new ConsulDouble().start();
    variables.CONSUL_HTTP_ADDR = consul.url;
    deployer.apply = async () => {
      expect([...consul.keys.keys()]).toHaveLength(1);
      consul.token = "new-token";
    };
    deployer.outputs = async () => ({ "operator-consul-token": consul.token });
    try {
      expect((await rotate("cutover-operator", ...CONFIRMED)).status).toBeFalsy();
      expect([...consul.keys.keys()]).toEqual([]);
    } finally {
      await consul.close();
    }
  });

  test("the legacy worker's Consul token is not rotated while that worker holds the lease", async () => {
    legacyHolds = true;
    await scene("the lease that legacy holds", "legacy-lease", ...CONFIRMED);
    expect(deployer.applies).toEqual([]);
  });

  test("a token rotation deploys nothing if the token's stack has unrelated pending changes", async () => {
    deployer.pending = true;
    await scene("other changes of the stack", "deployer", ...CONFIRMED);
    expect(deployer.applies).toEqual([]);
  });
});

test("outside a lab, rotate deploys nothing unless --confirm gives the environment's name", async () => {
  await scene("unconfirmed", "certificates");
  await scene("another environment's name", "certificates", "--confirm", "staging");
  expect(deployer.applies).toEqual([]);
});

test("rotate with an unknown key name fails and lists the keys that can be rotated", async () => {
  await expect(rotate("vault")).rejects.toThrow("certificates, ca, gossip-key, management-token, deployer");
});
