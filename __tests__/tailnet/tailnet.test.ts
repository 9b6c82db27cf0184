import { production } from "../../environments/example";
import { only, PRODUCTION, productionWith, STAGING, synthesize } from "./support/stack";

const { resource, data, locals } = synthesize(PRODUCTION);
const OWNED = ["server", "app", "db", "witness", "legacy", "stranger"].map((role) => `tag:gvfx-${role}`);
const POLICY_ADDRESS = `tailscale_acl.${Object.keys(resource.tailscale_acl)[0]}`;

test("the tailnet policy is merged and never reset on destroy, and the original policy is saved in the Terraform state", () => {
  expect(only(resource, "tailscale_acl")).toMatchObject({
    acl: "${local.tailnet_policy}",
    overwrite_existing_content: true,
    reset_acl_on_destroy: false,
  });
  const found = Object.entries(resource.terraform_data).find(([id]) => id.startsWith("tailnet_policy-as-found"))!;
  expect(found[1]).toMatchObject({
    input: { hujson: expect.stringContaining("data.tailscale_acl.") },
    lifecycle: { ignore_changes: ["input"] },
  });
  expect(only(resource, "tailscale_acl").depends_on).toEqual([`terraform_data.${found[0]}`]);
});

test("the tailnet policy has a precondition that fails, and lists the rules, if existing rules give access to the platform's nodes", () => {
  const { precondition } = only(resource, "tailscale_acl").lifecycle as {
    precondition: { condition: string; error_message: string }[];
  };
  expect(precondition.map(({ condition }) => condition)).toEqual([
    "${can(local.tailnet_sections.acls) || can(local.tailnet_sections.grants)}",
    "${length(local.tailnet_wide_rules) == 0}",
  ]);
  expect(precondition[1].error_message).toContain("local.tailnet_wide_rules");
});

test("the platform recognizes its policy entries by an exact list of tags, not by prefix", () => {
  expect(locals.tailnet_ours).toMatchObject({
    tags: OWNED,
    peers: ["tag:consul", "tag:vault"],
  });
  expect(JSON.stringify(locals)).not.toMatch(/startswith\((key|target|entry)/);
});

test("each node is tagged after the tailnet policy is applied, and its key expiry is disabled after it is tagged", () => {
  for (const [id, tags] of Object.entries(resource.tailscale_device_tags)) {
    expect(tags.depends_on).toEqual([POLICY_ADDRESS]);
    expect(tags.device_id).toMatch(
      /^\$\{\[for device in data\.tailscale_devices\.tailnet_device-server-[12]_\w+\.devices : .*\]\[0\]\.node_id\}$/,
    );
    const key = Object.values(resource.tailscale_device_key).find(({ depends_on }) =>
      (depends_on as string[]).includes(`tailscale_device_tags.${id}`),
    );
    expect(key).toMatchObject({ key_expiry_disabled: true, device_id: tags.device_id });
  }
  expect(Object.keys(resource.tailscale_device_tags)).toHaveLength(2);
});

test("the nodes' Tailscale devices are looked up at plan time, without depends_on, which would remove and reapply their tags", () => {
  const nodes = Object.entries(data.tailscale_devices).filter(([id]) => id.startsWith("tailnet_device-"));
  expect(nodes.map(([, device]) => device.name_prefix)).toEqual([
    "server-1.example-tailnet.ts.net",
    "server-2.example-tailnet.ts.net",
  ]);
  for (const device of Object.values(data.tailscale_devices)) expect(device).not.toHaveProperty("depends_on");
});

test("the tailnet's split DNS sends queries for the Consul domain to both app nodes", () => {
  expect(only(resource, "tailscale_dns_split_nameservers")).toMatchObject({
    domain: "consul",
    nameservers: ["100.64.0.11", "100.64.0.12"],
  });
  expect(only(synthesize(STAGING).resource, "tailscale_dns_split_nameservers")).toMatchObject({
    domain: "staging.consul",
  });
});

test("with headscale, split DNS and policy tests are omitted, and nodes are looked up by their short names", () => {
  const own = synthesize(productionWith({ name: "-", controlServer: "https://headscale.example.com" }));
  expect(own.resource.tailscale_dns_split_nameservers).toBeUndefined();
  expect((own.locals.tailnet_ours as { tests: unknown[] }).tests).toEqual([]);
  expect(Object.values(own.data.tailscale_devices).flatMap((device) => device.name_prefix ?? [])).toEqual([
    "server-1",
    "server-2",
  ]);
});

test("the witness node joins the tailnet with a single-use, one-hour auth key that has its two tags and is never regenerated", () => {
  expect(only(resource, "tailscale_tailnet_key")).toEqual({
    depends_on: [POLICY_ADDRESS],
    description: "production witness",
    ephemeral: false,
    expiry: 3600,
    preauthorized: true,
    recreate_if_invalid: "never",
    reusable: false,
    tags: ["tag:gvfx-server", "tag:gvfx-witness"],
  });
});

test("the witness's Tailscale device is awaited after its machine is created, and its address is reread only if the machine is replaced", () => {
  const witness = Object.entries(data.tailscale_device).find(([id]) => id.startsWith("witness_"))![1];
  expect(witness).toMatchObject({ hostname: "witness", wait_for: "15m", depends_on: ["terraform_data.machine"] });
  const [id, address] = Object.entries(resource.terraform_data).find(([name]) => name.startsWith("witness_address"))!;
  expect(address).toMatchObject({
    triggers_replace: { machine: "${terraform_data.machine.id}" },
    lifecycle: { ignore_changes: ["input"] },
  });
  expect(resource.terraform_data.certificate).toEqual({
    triggers_replace: { address: `\${terraform_data.${id}.output.address}` },
  });
});

test("synth fails if the tailnet policy's grants contradict its own tests", () => {
  expect(() => synthesize(productionWith({}, { ports: { ...production.ports, postgres: 25_432 } }))).toThrow(
    / tag:gvfx-db:25432 .*tcp.* tag:gvfx-app .*server-1/,
  );
});

test("synth, validations included, runs no program, so Terraform need not be installed", () => {
  const path = process.env.PATH;
  process.env.PATH = "/nonexistent";
  try {
    expect(synthesize(PRODUCTION).resource).toEqual(resource);
  } finally {
    process.env.PATH = path;
  }
});

test("synth is deterministic and contains no machine path", () => {
  expect(JSON.stringify(synthesize(PRODUCTION))).toBe(JSON.stringify(synthesize(PRODUCTION)));
  expect(JSON.stringify({ resource, data, locals })).not.toContain(process.cwd());
});
