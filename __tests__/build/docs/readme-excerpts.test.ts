/** Checks each of the README's excerpts against the code or output that it shows. */
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { App } from "cdktf";
import { UNPINNED_IMAGES } from "../../../contracts/images";
import { parseEnvironment } from "../../../environments/parse";
import { reviewCommand } from "../../../scripts/deploy/review/command";
import { declareStacks } from "../../../synth";
import { parsed } from "../../command/support/parsed";
import { colocated } from "../../environments/support/colocated";
import { withRealMachines } from "../../environments/support/real-machines";

const readme = readFileSync("README.md", "utf8");
const blocks = [...readme.matchAll(/```\w+\r?\n([^]*?)```/g)].map(([, block]) => block);
const folder = mkdtempSync(join(tmpdir(), "gvfx-readme-"));
afterAll(() => rmSync(folder, { recursive: true }));

function findBlock(text: string): string {
  const block = blocks.find((candidate) => candidate.includes(text));
  if (block === undefined) throw new Error(`README.md has no code block with "${text}"`);
  return block;
}

/** Evaluates the lines of an environment file in the block that contains `text`. */
const readFields = (text: string) => new Function(`return {${findBlock(text)}}`)() as Record<string, unknown>;
const parseWith = (fields: object) => parseEnvironment("production", withRealMachines({ ...colocated, ...fields }));

function synthesize(name: string, fields: object): App {
  const app = new App({ outdir: join(folder, name), stackTraces: false });
  declareStacks(app, parseWith(fields), UNPINNED_IMAGES);
  app.synth();
  return app;
}

const { resources, ...otherFields } = readFields("resources:");
const before = synthesize("before", otherFields);

test("the README's table of stacks lists every synthesized stack with its dependencies", () => {
  const rows = [...readme.matchAll(/^\| `([\w-]+)` \|([^|]*)\|/gm)];
  const listed = rows.map(([, stack, dependencies]) => [stack, dependencies.match(/[\w-]+/g) ?? []]);
  expect(listed).toEqual(Object.values(before.manifest.stacks).map(({ name, dependencies }) => [name, dependencies]));
});

test("the README's example assertion about the witness node appears verbatim in the app stack's tests", () => {
  expect(readFileSync("__tests__/stacks/app.test.ts", "utf8")).toContain(findBlock("node.class != witness"));
});

test("the README's example diff is what gvfx review diff prints after the README's resources setting is added", async () => {
  const after = synthesize("after", { ...otherFields, resources });
  const written: string[] = [];
  const write = (text: string): void => void written.push(text);
  const command = reviewCommand(() => parseWith(otherFields), { variables: {}, write });
  await parsed(command, ["diff", before.outdir, after.outdir], write);
  expect(written.join("\n").split("\n\n")).toContain(findBlock("app: ").trimEnd());
});

test("the README's example service becomes a job", () => {
  const { outdir } = synthesize("service", readFields("services:"));
  const { resource } = JSON.parse(readFileSync(join(outdir, "stacks/app/cdk.tf.json"), "utf8"));
  expect(Object.keys(resource.nomad_job)).toContain("gvfx-svc-redis");
});

test("each figure of the README's guarantees stands in the section of the measurements that it links to", () => {
  const sections = readFileSync("docs/reference/measured.md", "utf8").split(/^## /m);
  const rows = [...readme.matchAll(/^\| \[.+\/measured\.md#([\w-]+)\) \|(.+)/gm)];
  expect(rows).toHaveLength(4);
  for (const [, anchor, text] of rows) {
    const section = sections.find((it) => it.toLowerCase().startsWith(`${anchor.replaceAll("-", " ")}\n`));
    for (const figure of text.match(/(?<=\*\*)\d[^*]*/g)!) expect(section).toContain(figure);
  }
});

test("the README's example backend setting gives each stack its own workspace in HCP Terraform", () => {
  const { outdir, manifest } = synthesize("hcp", readFields("backend:"));
  const clouds = Object.values(manifest.stacks).map(
    ({ synthesizedStackPath }) => JSON.parse(readFileSync(join(outdir, synthesizedStackPath), "utf8")).terraform.cloud,
  );
  expect(clouds).toMatchObject(
    ["foundation", "data-plane", "app", "cutover"].map((stack) => ({
      organization: "acme",
      workspaces: { name: `gvfx-${stack}` },
    })),
  );
});
