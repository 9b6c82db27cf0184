import { production, staging } from "../../../environments/example";
import type { PlatformModel } from "../../../scripts/deploy/preview/model";
import { renderPrerequisitesText, renderPreviewText } from "../../../scripts/deploy/preview/format-preview";
import { formatParagraph, formatWrappedTable, wrapWords } from "../../../scripts/deploy/preview/text/table";
import { modelOf } from "./support/platform";

// Some tests synthesize all four stacks again, beside other suites on few cores.

const model = modelOf(production);
const text = renderPreviewText(model);
const ESCAPE = String.fromCharCode(27);

test("the preview text starts with a five-line summary", () => {
  const [heading, ...lines] = text.split("\n\n")[0].split("\n");
  expect(heading).toMatch(/ production$/);
  expect(lines.map((line) => line.trim().split(" ")[0])).toEqual(["stacks", "jobs", "rules", "secrets", "images"]);
  expect(lines[2].match(/\d+/g)).toEqual([`${model.rules.length}`, `${model.jobs.length}`]);
});

test("the preview text names every stack, job, tailnet grant, secret and image", () => {
  if (!model.access.enabled) throw new Error("production has a tailnet");
  for (const { id } of [...model.stacks, ...model.jobs]) expect(text).toContain(id);
  for (const { path, fields } of model.secrets)
    for (const word of [path, ...fields.map(({ field }) => field)]) expect(text).toContain(word);
  for (const { repository } of model.images) expect(text).toContain(repository);
  for (const { from, to } of model.access.grants)
    expect(text).toMatch(new RegExp(`^  ${from.join(" ")} +→ ${to.join(" ")} `, "m"));
});

test.each([88, 100, 120])(
  "the preview text fits in %i columns, except for lines that end in a long unbreakable version or hash",
  (width) => {
    expect(
      renderPreviewText(model, { width })
        .split("\n")
        .filter((line) => line.length > width && !/\S{28}$/.test(line)),
    ).toEqual([]);
  },
);

test("the preview text does not depend on the machine or the date", () => {
  expect(text).not.toContain(process.cwd());
  expect(text).not.toMatch(/\b20\d\d-\d\d-\d\d\b(?!T)/);
  expect(renderPreviewText(modelOf(production))).toBe(text);
});

test("the preview has ANSI escape codes only when colour is enabled, and its text is otherwise the same", () => {
  expect(text).not.toContain(ESCAPE);
  const coloured = renderPreviewText(model, { colour: true });
  expect(coloured).toContain(ESCAPE);
  expect(coloured.replaceAll(new RegExp(`${ESCAPE}\\[\\d+m`, "g"), "")).toBe(text);
});

test("staging's preview shows its own name and secret paths, and not production's tailnet tag", () => {
  const other = renderPreviewText(modelOf(staging));
  expect(other.split("\n")[0]).toMatch(/ staging$/);
  expect(other).toContain("gvfx-staging/app/trading");
  expect(other).not.toContain("tag:gvfx-app");
});

describe("images", () => {
  const images = (change: Partial<PlatformModel>) =>
    /^ {2}images .*$/m.exec(renderPreviewText({ ...model, ...change }))?.[0].trim();

  test("matches the snapshot when every image is pinned by digest", () => {
    const pinned = model.images.map((image) => ({ ...image, digest: `sha256:${"a".repeat(64)}` }));
    expect(images({ images: pinned })).toMatchSnapshot();
  });

  test("says that the first deploy pins the images that have a tag, and that the others must be pushed first", () => {
    expect(images({})).toMatch(/yet: push the app's 3, and the first deploy pins the rest$/);
    expect(images({ images: model.images.filter(({ tag }) => tag === null) })).toMatch(/yet: push the app's 3$/);
    expect(images({ images: model.images.map((image) => ({ ...image, tag: "v1" })) })).toMatch(
      /yet: the first deploy pins them$/,
    );
  });

  test("matches the snapshot when the environment allows deploying images without a digest", () => {
    expect(images({ requireImageDigests: false })).toMatchSnapshot();
  });
});

test("when jobs differ in health check interval or update limit, the preview shows those values in each job's row", () => {
  const [first, ...others] = model.jobs;
  const mixed = renderPreviewText(
    {
      ...model,
      jobs: [{ ...first, checkedEvery: "7s", updateLimit: "healthy for 1m" }, ...others],
    },
    { width: 160 },
  );
  expect(mixed).toMatch(/gvfx-gateway .* 7s .*; healthy for 1m\n/);
  const { checkedEvery, updateLimit } = others.find(({ id }) => id === "gvfx-worker")!;
  expect(mixed).toMatch(new RegExp(`gvfx-worker .* ${checkedEvery} .*; ${updateLimit}\\n`));
  const alike = others.filter((job) => job.updateLimit === updateLimit);
  expect(mixed.split(updateLimit!)).toHaveLength(alike.length + 1);
});

test("the preview's section on the operator's machine lists present and missing prerequisites, and the next command", () => {
  const report = {
    toFillIn: [
      { path: "nodes[0].tailnetName", value: "a" },
      { path: "nodes[1].tailnetName", value: "b" },
    ],
    checks: [
      { name: "Terraform", present: true, detail: "1.11.4" },
      {
        name: "VAULT_TOKEN",
        present: false,
        detail: "foundation writes Vault's roles",
      },
    ],
    next: { command: "npx cdktf diff foundation", why: "shows it" },
  };
  expect(renderPrerequisitesText(report)).toMatchSnapshot();
});

describe("tables in the preview text", () => {
  test("a table that is too wide wraps its widest column at word boundaries, and leaves the other columns unwrapped", () => {
    expect(
      formatWrappedTable(
        [
          ["a", "one two three"],
          ["bb", "four"],
        ],
        { width: 13 },
      ),
    ).toEqual(["  a   one two", "      three", "  bb  four"]);
  });

  test("never split a word across lines", () => {
    expect(formatWrappedTable([["unbreakable", "x"]], { width: 5 })).toEqual(["  unbreakable  x"]);
    expect(wrapWords("unbreakable x", 4)).toEqual(["unbreakable", "x"]);
  });

  test("do not break at a non-breaking space", () => {
    expect(formatParagraph("1\u00a0a 22\u00a0bb", { width: 8 })).toEqual(["  1 a", "  22 bb"]);
  });

  test("print nothing when they have no rows", () => {
    expect(formatWrappedTable([], { width: 80 })).toEqual([]);
  });
});
