/** The deploy's check of a changed Postgres image, with doubles of Terraform, the data node and the registry. */
import { postgresJob } from "../../constructs/jobs/postgres";
import { renderJobJson } from "../../constructs/nomad/render";
import { findPostgresImageChange, checkPostgresImageCompatibility } from "../../scripts/deploy/postgres-image";
import { RegistryClient } from "../../scripts/systems/registry";
import { SshFailure } from "../../scripts/systems/ssh";
import { startDouble } from "../health/doctor/doubles/server";
import { environment, pinned } from "../jobs/support/example-environment";

const CHANGE = { from: "postgres@old", to: "postgres@new" };

test("a plan counts as a Postgres image change only if it changes the deployed job's image, not if it creates or moves the job", () => {
  const job = (digest: string, node = "server-1") => {
    const env = { ...environment, dataPlane: { ...environment.dataPlane, node } };
    return { jobspec: renderJobJson(postgresJob(env, { ...pinned, postgres: { digest, source: null } })) };
  };
  const find = (action: string, before: unknown, after: unknown) =>
    findPostgresImageChange("data-plane", {
      format_version: "1.2",
      resource_changes: [
        {
          address: "nomad_job.gvfx-postgres",
          mode: "managed",
          type: "nomad_job",
          change: { actions: [action], before, after },
        },
      ],
    });
  expect(find("update", job("old"), job("new"))).toEqual(CHANGE);
  expect(find("update", job("old"), job("old", "server-2"))).toBeUndefined();
  expect(find("create", null, job("new"))).toBeUndefined();
});

/** Reviews the change without SSH. @param version the new image's PG_VERSION; undefined if the registry fails */
async function reviewInRegistry(version?: string): Promise<string> {
  const platform = { os: "linux", architecture: "amd64" };
  const paths = new Map<string, unknown>();
  for (const [name, of] of Object.entries({ old: "17.5-1.pgdg120+1", ...(version && { new: version }) })) {
    paths.set(`manifests/${name}`, { manifests: [{ digest: `${name}-amd64`, platform }] });
    paths.set(`manifests/${name}-amd64`, { config: { digest: name } });
    paths.set(`blobs/${name}`, { ...platform, config: { Env: [`PG_MAJOR=${parseInt(of)}`, `PG_VERSION=${of}`] } });
  }
  const registry = await startDouble(({ path }) => {
    const body = paths.get(path.replace("/v2/library/postgres/", ""));
    return { status: body || path === "/v2/" ? 200 : 500, body };
  });
  return checkPostgresImageCompatibility(environment, CHANGE, {
    onDataNode: () => Promise.reject(new SshFailure("denied", "Permission denied")),
    openRegistry: () => new RegistryClient(`127.0.0.1:${registry.port}`),
  }).finally(() => registry.close());
}

test.each([
  ["18.1-1.pgdg12+1", "postgres-major-changed", "17", "18"],
  ["16.9", "postgres-major-changed", "17", "16"],
  ["17.6-1.pgdg13+1", "postgres-collation-changed", "Debian 12", "Debian 13"],
])(
  "without SSH to the data node, registry metadata is enough to refuse Postgres %s, whose major version or collation differs",
  async (version, id, current, planned) => {
    await expect(reviewInRegistry(version)).rejects.toMatchObject({ id, data: { current, planned } });
  },
);

test.each([
  ["17.6-1.pgdg12+1", /^The new Postgres image keeps/],
  ["17.6", /^Warning: the collation version .*Permission denied/],
  [undefined, /^Warning: the major and collation version/],
])(
  "without SSH to the data node, a Postgres image of version %s is accepted, with a warning if its compatibility cannot be checked",
  async (version, message) => {
    expect(await reviewInRegistry(version)).toMatch(message);
  },
);
