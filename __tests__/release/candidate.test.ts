import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { UNPINNED_IMAGES } from "../../contracts/images";
import { outputFolder } from "../../environments/output";
import { synthesizeCandidate, synthesizeRollback } from "../../scripts/release/candidate";
import { readStackConfiguration } from "../../scripts/systems/terraform/manifest";
import { problem } from "../command/support/problem";
import { environment } from "../jobs/support/example-environment";

const home = process.cwd();
const folder = mkdtempSync(join(tmpdir(), "gvfx-candidate-"));
beforeAll(() => process.chdir(folder));
afterAll(() => {
  process.chdir(home);
  rmSync(folder, { recursive: true });
});

const image = (digit: string) => ({ digest: `sha256:${digit.repeat(64)}`, source: null });
const images = { backend: image("a"), frontend: image("b"), rlService: image("c") };
const candidate = { ...environment, images: { ...environment.images, lockFile: "candidate.json" } };
beforeAll(() => writeFileSync("candidate.json", JSON.stringify({ ...UNPINNED_IMAGES, ...images })));

test("a release is refused unless the synthesized app stack uses each of its images", async () => {
  expect(Object.keys((await synthesizeCandidate(candidate, images)).stacks)).toContain("app");
  await expect(synthesizeCandidate(candidate, { ...images, frontend: image("d") })).rejects.toThrow(
    problem("release-images-ignored", { roles: ["frontend"] }),
  );
});

test("a rollback's stack differs only in that its worker does not wait for the API, and no later synth keeps that", async () => {
  const release = (await synthesizeCandidate(candidate, images)).stacks.app.terraform;
  const rollback = (await synthesizeRollback(candidate, images)).stacks.app.terraform;
  expect(rollback).not.toEqual(release);
  expect(JSON.stringify(rollback)).toBe(JSON.stringify(release).replace(',"nomad_job.gvfx-api"]', "]"));
  expect(readStackConfiguration(outputFolder(candidate.name), "app")).toEqual(rollback);
  expect((await synthesizeCandidate(candidate, images)).stacks.app.terraform).toEqual(release);
});
