import { spawnSync } from "node:child_process";
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { renderedPolicy, tailnetPolicy } from "../../constructs/tailnet/policy";
import { deployStack } from "../../scripts/deploy/deploy";
import { Terraform } from "../../scripts/systems/terraform/terraform";
import { problem } from "../command/support/problem";
import { COLOCATED, PRODUCTION, productionWith, synthesize } from "./support/stack";
import { TailnetApiDouble, type SimulatedTailnetDevice } from "../../lab/doubles/cloud/tailnet-api";
import { describeUnless, hasTerraform, TerraformFolder } from "../systems/terraform/support/terraform";

const LIVE = `{
  // What the family uses.
  "grants": [{"src": ["autogroup:member"], "dst": ["tag:nas"], "ip": ["tcp:443"]},],
  "tagOwners": {"tag:nas": ["autogroup:admin"], "tag:printer": ["autogroup:admin"]},
}`;
const ALLOW_ALL = '{"grants": [{"src": ["*"], "dst": ["*"], "ip": ["*"]}]}';

const folder = new TerraformFolder();
folder.write("cdk.tf.json", synthesize(PRODUCTION));
const skipped = !hasTerraform
  ? "terraform is not on PATH"
  : spawnSync("terraform", [`-chdir=${folder.path}`, "init", "-input=false"], { stdio: "ignore", timeout: 30_000 })
        .status !== 0
    ? "terraform finds no tailscale provider"
    : undefined;
if (skipped) folder.remove();

function device(
  name: string,
  addresses: string[],
  tags?: string[],
  created = "2024-01-01T00:00:00Z",
): SimulatedTailnetDevice {
  return {
    nodeId: `n-${name}-${addresses[0]}`,
    name: `${name}.example-tailnet.ts.net`,
    hostname: name,
    addresses,
    tags,
    created,
    keyExpiryDisabled: false,
  };
}

/** A tailnet with the two nodes; the witness joins as soon as its key is made. */
function tailnetDouble(policy: string): TailnetApiDouble {
  const api = new TailnetApiDouble(policy);
  api.devices.push(
    device("server-1", ["100.64.0.11", "fd7a:115c:a1e0::11"], ["tag:printer", "tag:gvfx-db"]),
    device("server-2", ["100.64.0.12"]),
  );
  api.onKey = ({ tags }) =>
    api.devices.push(device("witness", ["fd7a:115c:a1e0::13", "100.64.0.13"], [...tags], new Date().toISOString()));
  return api;
}

describeUnless(
  skipped,
  "the tailnet resources, applied by the real Terraform provider to a simulated Tailscale API",
  () => {
    let api: TailnetApiDouble;
    let baseUrl: string;
    const start = async (policy: string): Promise<void> => {
      api = tailnetDouble(policy);
      baseUrl = await api.start();
      folder.write("cdk.tf.json", synthesize(PRODUCTION, { baseUrl }));
    };
    const plan = (): Promise<{ status: number | null; output: string }> =>
      folder.run("plan", "-detailed-exitcode", "-input=false");
    const apply = async (): Promise<string> => {
      const { status, output } = await folder.run("apply", "-auto-approve", "-input=false");
      expect(status === 0 ? "" : output).toBe("");
      return output;
    };

    /** The CLI's Terraform operations, in the test's folder. */
    const env = {
      ...PRODUCTION,
      name: "tailnet-test",
      backend: { kind: "local", folder: join(folder.path, "states") },
    } as const;
    const gvfx = new (class extends Terraform {
      override folder(): string {
        return folder.path;
      }
    })(env);
    const deploy = async (): Promise<string> => {
      const notices: string[] = [];
      const output = { say: (): void => undefined, notify: (line: string): void => void notices.push(line) };
      await gvfx.plan("foundation", join(folder.path, "plan"), output);
      await gvfx.applyPlan("foundation", join(folder.path, "plan"), output);
      return notices.join("\n");
    };

    // The CLI writes its logs below the working directory.
    const home = process.cwd();
    beforeAll(() => process.chdir(folder.path));
    afterAll(() => process.chdir(home));
    beforeEach(() => folder.discardState());
    afterEach(() => api.stop());
    afterAll(() => folder.remove());

    test("a policy edit after the plan stops a prompted or a reviewed deploy, and the next deploy keeps it", async () => {
      await start(LIVE);
      const options = { terraform: gvfx, say: (): void => undefined };
      const edited = LIVE.replace("tcp:443", "tcp:445");
      const reviewed = join(folder.path, "plan");
      await gvfx.plan("foundation", reviewed, options);
      const editAndConfirm = async (): Promise<boolean> => {
        api.policy = edited;
        return true;
      };
      for (const pause of [{ confirm: editAndConfirm }, { reviewed }])
        await expect(deployStack(env, "foundation", { ...options, ...pause })).rejects.toThrow(
          problem("tailnet-policy-changed"),
        );
      expect([api.policy, api.changes]).toEqual([edited, []]);

      expect(await deployStack(env, "foundation", { ...options, confirm: async () => true })).toBe("deployed");
      expect(JSON.parse(api.policy).grants).toContainEqual(expect.objectContaining({ ip: ["tcp:445"] }));
    }, 120_000);

    test("one apply creates everything, and the next plan is empty", async () => {
      await start(LIVE);
      const output = await apply();
      expect(output).not.toContain("tskey-auth-double");
      const policy = JSON.parse(api.policy) as Record<string, unknown[]>;
      const ours = renderedPolicy(tailnetPolicy(PRODUCTION));
      expect(policy.grants).toEqual([{ src: ["autogroup:member"], dst: ["tag:nas"], ip: ["tcp:443"] }, ...ours.grants]);
      expect(policy.tests).toEqual(ours.tests);
      expect(
        api.devices.map(({ hostname, tags, keyExpiryDisabled }) => ({
          hostname,
          tags: tags?.toSorted(),
          keyExpiryDisabled,
        })),
      ).toEqual([
        {
          hostname: "server-1",
          tags: ["tag:gvfx-app", "tag:gvfx-db", "tag:gvfx-server", "tag:printer"],
          keyExpiryDisabled: true,
        },
        { hostname: "server-2", tags: ["tag:gvfx-app", "tag:gvfx-server"], keyExpiryDisabled: true },
        { hostname: "witness", tags: ["tag:gvfx-server", "tag:gvfx-witness"], keyExpiryDisabled: false },
      ]);
      expect(api.splitDns).toEqual({ consul: ["100.64.0.11", "100.64.0.12"] });
      expect(await folder.resource("terraform_data.certificate")).toMatchObject({
        triggers_replace: { address: "100.64.0.13" },
      });
      expect(await plan()).toMatchObject({ status: 0 });

      // Tailscale deletes a used key. That must not cause any replacement.
      api.keys.clear();
      expect(await plan()).toMatchObject({ status: 0 });
    });

    test("the original policy is saved in the state, and a later manual edit of unrelated rules is neither reverted nor reformatted", async () => {
      await start(LIVE);
      await apply();
      const edited = api.policy
        .replace('"tcp:443"', '"tcp:443", "tcp:445"')
        .replace('{"', '{ // the NAS speaks SMB now\n"');
      api.policy = edited;
      const { status, output } = await plan();
      expect(`${status} ${/Plan: .*|No changes\./.exec(output)?.[0] ?? output}`).toBe("0 No changes.");
      expect(api.policy).toBe(edited);
      expect(JSON.stringify(await folder.resource("terraform_data.tailnet_policy-as-found"))).toContain(
        "// What the family uses.",
      );
    });

    test("an in-place update of the witness node's machine leaves its tailnet address, and the references to it, unchanged", async () => {
      await start(LIVE);
      await apply();
      folder.write("cdk.tf.json", synthesize(PRODUCTION, { baseUrl, label: "second" }));
      const { output } = await plan();
      expect(/Plan: .*/.exec(output)?.[0]).toBe("Plan: 0 to add, 1 to change, 0 to destroy.");
    });

    test("destroy leaves the tailnet policy, whose reset would allow all traffic, and reports the tags that remain", async () => {
      await start(LIVE);
      await apply();
      const before = structuredClone([api.policy, api.devices.map(({ tags }) => tags)]);
      expect((await folder.run("destroy", "-auto-approve", "-input=false")).output).toMatch(/without\s+reauth/);
      const said: string[] = [];
      await gvfx.destroy("foundation", (line) => said.push(line));
      expect([api.policy, api.devices.map(({ tags }) => tags)]).toEqual(before);
      expect([await gvfx.deployed("foundation"), said.join("\n")]).toEqual([
        [],
        expect.stringContaining("--force-reauth"),
      ]);
    });

    test("a node that leaves the environment keeps its tags, which the deploy reports", async () => {
      await start(LIVE);
      await apply();
      const [kept, removed] = PRODUCTION.nodes;
      const added = {
        ...removed,
        name: "server-3",
        tailnetName: "server-3.example-tailnet.ts.net",
        tailnetAddress: "100.64.0.14",
      };
      api.devices.push(device(added.name, [added.tailnetAddress]));
      folder.write("cdk.tf.json", synthesize({ ...PRODUCTION, nodes: [kept, added] }, { baseUrl }));
      expect(await deploy()).toContain(api.devices[1].nodeId);
      expect([api.devices[1].tags?.length, api.devices[3].tags?.length]).toEqual([2, 2]);
      expect(readdirSync(folder.path).filter((file) => file.endsWith(".tf.json"))).toEqual(["cdk.tf.json"]);
      expect(await plan()).toMatchObject({ status: 0 });
    });

    test.each<[string, () => void]>([
      ["removed", () => api.devices.splice(1, 1)],
      ["untagged", () => (api.devices[1].tags = undefined)],
    ])("a node moves to another device only after its old one is %s", async (_name, fix) => {
      await start(LIVE);
      await apply();
      const old = Object.assign(api.devices[1], { name: "old.example-tailnet.ts.net", addresses: ["100.64.0.99"] });
      api.devices.push({ ...device("server-2", ["100.64.0.12"]), nodeId: "n-new" });
      api.changes.length = 0;
      await expect(deploy()).rejects.toThrow(problem("device-still-tagged", { devices: [old.nodeId] }));
      expect(api.changes).toEqual([]);
      fix();
      await deploy();
      expect(api.devices.at(-1)?.tags?.toSorted()).toEqual(["tag:gvfx-app", "tag:gvfx-server"]);
    });

    test.each([
      [
        "a rule that opens the nodes is refused at plan",
        ALLOW_ALL,
        (): void => undefined,
        ['{"dst":["*"],"ip":["*"],"src":["*"]}'],
      ],
      [
        "a policy without rules, which allows everything, is refused at plan",
        '{"groups": {}}',
        (): void => undefined,
        ['"grants"', '"acls"'],
      ],
      [
        "a node with another address than the environment says is refused at plan",
        LIVE,
        (): void => void (api.devices[1] = device("server-2", ["100.64.0.99"])),
        ["100.64.0.12", "100.64.0.99", "nodes[].tailnetAddress"],
      ],
    ] as const)("%s", async (_name, policy, alter, said) => {
      await start(policy);
      alter();
      const { status, output } = await plan();
      const words = output.replaceAll(/[│╷╵\s]+/g, " ");
      expect(status).toBe(1);
      for (const part of said) expect(words).toContain(part);
      expect(api.changes).toEqual([]);
    });

    describe("with three existing machines", () => {
      const OWN_DEVICES = JSON.stringify({
        TagOwners: { "tag:printer": ["autogroup:admin"] },
        Grants: [{ Src: ["autogroup:member"], Dst: ["autogroup:self"], IP: ["*"] }],
      });
      const startColocated = async (policy: string, oauthClientTag?: string): Promise<void> => {
        await start(policy);
        api.devices.push(device("witness", ["100.64.0.13"], ["tag:printer"]));
        const environment = { ...COLOCATED, tailnet: { ...COLOCATED.tailnet, oauthClientTag } };
        folder.write("cdk.tf.json", synthesize(environment, { baseUrl }));
      };
      const words = (output: string): string => output.replaceAll(/[│╷╵\s]+/g, " ");

      test("the witness keeps its existing tags and needs no auth key, and only the first apply warns about rules that tagging disables", async () => {
        await startColocated(OWN_DEVICES);
        expect(words(await apply())).toMatch(/user identity of server-2\..*\{"Dst":\["autogroup:self"\]/);
        expect(api.devices[2]).toMatchObject({ keyExpiryDisabled: true });
        expect(api.devices[2].tags?.toSorted()).toEqual(["tag:gvfx-witness", "tag:nomad-server", "tag:printer"]);
        expect(api.keys.size).toBe(0);
        const next = await plan();
        expect([next.status, next.output.includes("Warning")]).toEqual([0, false]);
      });

      test("the plan fails if a node already has a tag that the OAuth client does not own", async () => {
        await startColocated(OWN_DEVICES, "tag:automation");
        const { status, output } = await plan();
        expect(status).toBe(1);
        expect(words(output)).toContain("witness already has tag:printer, which the OAuth client's tag:automation");
      });

      test("the plan fails if an existing rule grants access to a node through a tag that the node already has", async () => {
        await startColocated(
          '{"acls": [{"action": "accept", "src": ["autogroup:member"], "dst": ["tag:printer:22"]}]}',
        );
        const { status, output } = await plan();
        expect(status).toBe(1);
        expect(words(output)).toContain("opens tcp:22 on server-1, witness");
      });
    });

    test("the apply fails if the only device with the witness's name is an older one, instead of using that device's address", async () => {
      await start(LIVE);
      api.onKey = () => undefined;
      api.devices.push(device("witness", ["100.64.0.77"]));
      const { status, output } = await folder.run("apply", "-auto-approve", "-input=false");
      expect(status).toBe(1);
      expect(output).toContain("(100.64.0.77)");
    });

    test("a policy whose own tests fail is refused by Tailscale and nothing changes", async () => {
      await start(LIVE);
      const broken = synthesize(productionWith({}));
      const ours = broken.locals.tailnet_ours as { grants: unknown[] };
      folder.write(
        "cdk.tf.json",
        JSON.parse(
          JSON.stringify(broken)
            .replaceAll("http://127.0.0.1:1", baseUrl)
            .replace(JSON.stringify(ours.grants), JSON.stringify(ours.grants.slice(1))),
        ),
      );
      const { status, output } = await folder.run("apply", "-auto-approve", "-input=false");
      expect(status).toBe(1);
      expect(output).toContain("test(s) failed");
      expect(api.policy).toBe(LIVE);
    });
  },
);
