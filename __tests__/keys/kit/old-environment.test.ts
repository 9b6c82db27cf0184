/** The environment file in a recovery kit of 1.3.0 or earlier loads after a restore, with the same settings. */
import { execFileSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { production as example } from "../../../environments/example";
import { readEnvironmentFile } from "../../../environments/from-file";
import { parseEnvironment } from "../../../environments/parse";
import { restoreFiles } from "../../../scripts/keys/kit/restore-files";
import released from "../../environments/releases/6530c7e.json";
import { historySkipReason } from "../../support/releases";
import { FOUNDATION, NOW, stateText, useEmptyFolder } from "./support/fixture";

const root = process.cwd();
const EXAMPLES = "tv-goldviewfx-platform/environments";
useEmptyFolder();

function restore(path: string, text: string | Buffer) {
  const files = new Map([
    [FOUNDATION, Buffer.from(stateText(1))],
    [path, Buffer.from(text)],
  ]);
  const kit = { environment: "other", createdAt: "", files, secrets: {}, cutover: { keys: {}, ledger: {} } };
  const load = () => parseEnvironment("production", readEnvironmentFile(resolve(path)));
  const [, line] = restoreFiles(kit, "refuse", load, NOW);
  expect(restoreFiles(kit, "refuse", load, NOW)[1]).toBe(`unchanged  ${path}`);
  return { line, load, text: readFileSync(path, "utf8") };
}

const WITH_FORMER_FIELDS = `import { production } from "${EXAMPLES}/example";
const authority = production.lease.fallback.ca;
export default {
  ...production,
  nomad: { ...production.nomad, authorityFile: "mine.pem" },
  egress: { addresses: ["198.51.100.7"], askedAt: ["https://a.test/ip", "https://b.test/ip"] },
  lease: { ...production.lease, fallback: { enabled: true, authority } },
  legacy: { ...production.legacy, commands: { ...production.legacy.commands, start: "a", stop: "b" } },
};
`;

test.each([
  ["as it is", "gvfx.production.ts", WITH_FORMER_FIELDS],
  ["with a BOM and CRLF", "gvfx.production.ts", `\ufeff${WITH_FORMER_FIELDS.replaceAll("\n", "\r\n")}`],
  ["as JavaScript, in a folder that does not exist yet", "settings/eu.js", WITH_FORMER_FIELDS],
  ["as staging.ts", "environments/staging.ts", WITH_FORMER_FIELDS],
])("renamed fields keep their values, and the original is kept: %s", (_, path, text) => {
  const { line, load } = restore(path, text);
  expect(line).toContain(`migrated to this release from ${path}.from-kit`);
  expect(readFileSync(`${path}.from-kit`, "utf8")).toBe(text);
  expect(load()).toMatchObject({
    nomad: { caFile: "mine.pem" },
    egress: { addressServices: ["https://a.test/ip", "https://b.test/ip"] },
    lease: { fallback: example.lease.fallback },
    legacy: { commands: { start: "a" } },
  });
});

test("the shell's variables are not copied into the file, and the next command names the field to rename", () => {
  const source = WITH_FORMER_FIELDS.replace('start: "a"', "start: process.env.PATH");
  const { text, load } = restore("gvfx.production.ts", source);
  expect(text).toBe(source);
  expect(load).toThrow("nomad.authorityFile: is not a field");
});

test("a JSON file that lists every field of its release loads", () => {
  const { load } = restore("production.json", JSON.stringify(released[0]));
  expect(load().nomad.caFile).toBe(released[0].nomad.authorityFile);
});

test.each(["production", "production as base"])(
  "a file that imports { %s } of production.ts keeps that example's CA and rotation files, and its comments",
  (imported) => {
    const name = imported.split(" ").at(-1);
    const source = `import { ${imported} } from "${EXAMPLES}/production";\n// Mine.\nexport default { ...${name} };\n`;
    const { load, text } = restore("gvfx.production.ts", source);
    expect(text).toContain("// Mine.");
    expect(load()).toMatchObject({
      nomad: { caFile: "environments/production.ca.pem", rotationFile: "environments/production.rotation.json" },
      vault: { address: example.vault.address },
    });
  },
);

test.each([
  ["needs no migration", `export { production as default } from "${EXAMPLES}/example";\n`],
  ["imports a file that is not restored yet", 'export { default } from "./shared";\n'],
])("a file that %s is restored byte for byte", (_, source) => {
  expect(restore("gvfx.production.ts", source).text).toBe(source);
  expect(existsSync("gvfx.production.ts.from-kit")).toBe(false);
});

describe.each(["4f862bd", "67f78c0f", "28dc2425", "be006e79", "efbd61ea", "267237fa"])("release %s", (release) => {
  const skipped = historySkipReason(release);
  const show = (name: string) => execFileSync("git", ["show", `${release}:environments/${name}.ts`], { cwd: root });

  (skipped ? test.skip : test)(`its production.ts and staging.ts load${skipped}`, () => {
    const production = restore("environments/production.ts", show("production"));
    expect(show("production").toString().startsWith(production.text)).toBe(true);
    expect(production.load().nomad.caFile).toBe("environments/production.ca.pem");
    const staging = show("staging").toString().replace("./example", join(root, "environments/example"));
    expect(restore("environments/staging.ts", staging).load().nomad.caFile).toBe("environments/staging.ca.pem");
  });
});
