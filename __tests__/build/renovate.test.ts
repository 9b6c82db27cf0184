/** Applies the patterns of Renovate's configuration to the files that they name. Renovate itself does not run. */
import { readFileSync } from "node:fs";
import { METRICS_IMAGES, MINIO_FORK_IMAGE, TESTED_TAGS } from "../../contracts/images";
import { PINNED_VERSIONS } from "../../contracts/versions";
import { lab } from "../../lab/environments/lab";

interface CustomManager {
  readonly managerFilePatterns: readonly string[];
  readonly matchStrings: readonly string[];
  readonly depNameTemplate?: string;
}
interface PackageRule {
  readonly matchPackageNames?: readonly string[];
  readonly enabled?: boolean;
  readonly versioning?: string;
}

const read = (file: string): string => readFileSync(file, "utf8");
const config = JSON.parse(read(".github/renovate.json")) as {
  readonly enabledManagers: readonly string[];
  readonly customManagers: readonly CustomManager[];
  readonly packageRules: readonly PackageRule[];
};

/** Returns each dependency that Renovate finds in a file, as `name version`. */
function extract(file: string, text: string = read(file)): string[] {
  const found = config.customManagers
    .filter(({ managerFilePatterns }) => managerFilePatterns.includes(file))
    .flatMap(({ matchStrings, depNameTemplate }) =>
      matchStrings
        .flatMap((pattern) => [...text.matchAll(new RegExp(pattern, "g"))].map(({ groups }) => groups!))
        .map(
          ({ depName, program, currentValue }) =>
            `${depNameTemplate?.replace("{{program}}", program) ?? depName} ${currentValue}`,
        ),
    );
  return [...new Set(found)].sort();
}

const NOMAD = `hashicorp/nomad ${PINNED_VERSIONS.nomad}`;
const CONSUL = `hashicorp/consul ${PINNED_VERSIONS.consul}`;
const TAILSCALE = `tailscale/tailscale ${PINNED_VERSIONS.tailscale}`;
const RESTIC = `restic/restic ${TESTED_TAGS.restic}`;
const [SILO, PROMETHEUS, EXPORTER] = [MINIO_FORK_IMAGE, METRICS_IMAGES.prometheus, METRICS_IMAGES.postgresExporter].map(
  ({ image, tag }) => `${image} ${tag}`,
);
const providers = Object.values<{ source: string; version: string }>(JSON.parse(read("bindings/providers.json")));

test.each<[string, unknown[]]>([
  ["contracts/versions.ts", [CONSUL, NOMAD, TAILSCALE]],
  ["contracts/images.ts", [SILO, PROMETHEUS, EXPORTER, RESTIC]],
  ["lab/environments/lab.ts", [lab.lab!.images.openbao.replace(":", " "), SILO, RESTIC]],
  ["lab/node/Dockerfile", [CONSUL, NOMAD]],
  ["lab/tailnet-node/Dockerfile", [TAILSCALE]],
  ["bindings/providers.json", providers.map(({ source, version }) => `${source} ${version}`).sort()],
  [".github/actions/set-up/action.yml", [expect.stringMatching(/^hashicorp\/terraform \d/)]],
  [
    ".github/actions/test-programs/action.yml",
    [CONSUL, NOMAD, expect.stringMatching(/^hashicorp\/vault \d/), SILO, PROMETHEUS, RESTIC],
  ],
])("Renovate finds exactly the pins in %s", (file, pins) => {
  expect(extract(file)).toEqual(pins);
});

test("Renovate changes a version in production.ts only while its checksum is a placeholder", () => {
  const entry = (sha256: string): string[] =>
    extract("environments/production.ts", `nomad: { version: "2.0.5", sha256: ${sha256} }`);
  expect([entry('"0".repeat(64)'), entry(`"${"5a".repeat(32)}"`)]).toEqual([["hashicorp/nomad 2.0.5"], []]);
});

test("Renovate can order Silo's tags", () => {
  const rule = config.packageRules.find(({ matchPackageNames }) => matchPackageNames?.includes(MINIO_FORK_IMAGE.image));
  expect(MINIO_FORK_IMAGE.tag).toMatch(new RegExp(rule!.versioning!.replace("regex:", "")));
});

test("Renovate updates packages and actions, but not the archived cdktf", () => {
  expect(config.enabledManagers).toEqual(expect.arrayContaining(["npm", "github-actions", "custom.regex"]));
  const frozen = config.packageRules.flatMap((rule) => (rule.enabled === false && rule.matchPackageNames) || []);
  expect(frozen).toEqual(["cdktf", "cdktf-cli", "constructs", "@cdktf/**"]);
});
