import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { UNPINNED_IMAGES } from "../../contracts/images";
import { synthesizeCandidate } from "../../scripts/release/candidate";
import { problem } from "../command/support/problem";
import { environment } from "../jobs/support/example-environment";

const home = process.cwd();
const folder = mkdtempSync(join(tmpdir(), "gvfx-candidate-"));
beforeAll(() => process.chdir(folder));
afterAll(() => {
  process.chdir(home);
  rmSync(folder, { recursive: true });
});

test("a release is refused unless the synthesized app stack uses each of its images", async () => {
  const image = (digit: string) => ({ digest: `sha256:${digit.repeat(64)}`, source: null });
  const images = { backend: image("a"), frontend: image("b"), rlService: image("c") };
  writeFileSync("candidate.json", JSON.stringify({ ...UNPINNED_IMAGES, ...images }));
  const candidate = { ...environment, images: { ...environment.images, lockFile: "candidate.json" } };
  expect(Object.keys((await synthesizeCandidate(candidate, images)).stacks)).toContain("app");
  await expect(synthesizeCandidate(candidate, { ...images, frontend: image("d") })).rejects.toThrow(
    problem("release-images-ignored", { roles: ["frontend"] }),
  );
});
