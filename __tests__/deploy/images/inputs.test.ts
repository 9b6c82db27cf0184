/** Which images a change rebuilds, with the platform's Dockerfiles. */
import { readFileSync } from "node:fs";
import { hashInputs } from "../../../images/inputs.cjs";

const ALL = ["backend", "frontend", "rl-service"];

function hash(name: string, { file = "", base = "", buildArgs = {}, edit = (text: string) => text }) {
  return hashInputs(edit(readFileSync(`images/${name}/Dockerfile`, "utf8")), {
    buildArgs,
    identifyFiles: (paths) => `${paths.some((path) => `${file}/`.startsWith(`${path}/`))}`,
    identifyBase: async (image) => `${image} ${image === base}`,
  });
}

test.each([
  [{ file: "backend/src/api/server.ts" }, ["backend"]],
  [{ file: "backend/rl-service/src/server.py" }, ["rl-service"]],
  [{ file: "backend/rl-service/uv.lock" }, ["rl-service"]],
  [{ file: "frontend/src/app/page.tsx" }, ["frontend"]],
  [{ file: "bun.lock" }, ["backend", "frontend"]],
  [{ file: ".dockerignore" }, ALL],
  [{ file: "convex/data.ts" }, []],
  [{ file: "backend/tests/a.test.ts" }, []],
  [{ base: "python:3.12-slim-bookworm" }, ["rl-service"]],
  [{ base: "oven/bun:1-debian" }, ["backend", "frontend"]],
  [{ buildArgs: { NODE_IMAGE: "node:24" } }, ["frontend"]],
  [{ buildArgs: { TORCH: "cpu" } }, ["rl-service"]],
  [{ buildArgs: { NEXT_PUBLIC_MARKET_GOLD_PAIRS: "XAUTUSDT" } }, ["frontend"]],
  [{ buildArgs: { REVISION: "abc", UV_SYNC_ARGS: "--extra ml" } }, []],
  [{ edit: (text: string) => text.replace("EXPOSE 8787", "EXPOSE 80") }, ["backend"]],
  [{ edit: (text: string) => `\uFEFF# A comment\n${text}`.replaceAll("\n", "\r\n") }, []],
])("the change %j alters the input hash of the images %j", async (change, expected) => {
  const changed = await Promise.all(ALL.map(async (name) => (await hash(name, change)) !== (await hash(name, {}))));
  expect(ALL.filter((_, at) => changed[at])).toEqual(expected);
});

test.each(ALL)(
  "the %s Dockerfile reads the build context only through plain COPY instructions, so the input hash covers every file it uses",
  (name) =>
    expect(readFileSync(`images/${name}/Dockerfile`, "utf8")).not.toMatch(
      /^ADD |--mount|^COPY (?!--from=).*(--|[*?$]|\[(?!\w\] ))/m,
    ),
);
