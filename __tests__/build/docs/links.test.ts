/** Checks every link of every page, and every heading that a message refers to. */
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { dirname, join, relative } from "node:path";

const root = join(__dirname, "..", "..", "..");
const read = (file: string): string => readFileSync(join(root, file), "utf8");
const FOLDERS = [
  "bindings",
  "constructs",
  "contracts",
  "docs",
  "environments",
  "images",
  "lab",
  "migration",
  "runtime",
  "scripts",
];
const files = [
  "README.md",
  "CHANGELOG.md",
  "CONTRIBUTING.md",
  ...FOLDERS.flatMap((folder) =>
    readdirSync(join(root, folder), { withFileTypes: true, recursive: true })
      .filter((entry) => entry.isFile())
      .map((entry) => relative(root, join(entry.parentPath, entry.name))),
  ),
];
const pages = files.filter((file) => file.endsWith(".md"));

const headingsOf = (page: string): string[] =>
  [...read(page).matchAll(/^#+ (.+)$/gm)].map(([, heading]) => heading.replace(/`/g, ""));
/** Returns the anchor that GitHub generates for a heading. */
const anchor = (heading: string): string =>
  heading
    .toLowerCase()
    .replace(/[^\p{L}\p{N} _-]/gu, "")
    .replaceAll(" ", "-");

test("every relative link resolves, including its anchor", () => {
  const broken = pages.flatMap((page) =>
    [...read(page).matchAll(/\]\((?!https?:|mailto:)([^)\s]+)\)/g)].flatMap(([, target]) => {
      const [path, heading] = target.split("#");
      const file = path === "" ? page : relative(root, join(root, dirname(page), path));
      if (!existsSync(join(root, file))) return [`${page}: ${target}`];
      if (heading === undefined || headingsOf(file).some((one) => anchor(one) === heading)) return [];
      return [`${page}: ${target}`];
    }),
  );
  expect(broken).toEqual([]);
});

test("every documentation page is linked from another page", () => {
  const linked = new Set(
    pages.flatMap((page) =>
      [...read(page).matchAll(/\]\((?!https?:)([^)\s#]+)/g)].map(([, path]) =>
        relative(root, join(root, dirname(page), path)),
      ),
    ),
  );
  const known = (page: string): boolean =>
    linked.has(page) || [...linked].some((path) => page.startsWith(`${path}/`)) || page === "README.md";
  expect(pages.filter((page) => page.startsWith("docs/") && !known(page))).toEqual([]);
});

test("every documentation page and heading that the source code refers to exists", () => {
  const sources = files.filter((file) =>
    /^(scripts|constructs|runtime|contracts|environments)\/.*\.(ts|mjs|sh)$/.test(file),
  );
  const named = sources.flatMap((file) =>
    [...read(file).matchAll(/\b(docs\/[\w/-]+\.md)(?:#([\w-]+))?(?:, \\?"([A-Z][^"\\]+)\\?")?/g)].map(
      ([, page, fragment, heading]) => ({
        file,
        page,
        heading: fragment ?? (heading && anchor(heading)),
      }),
    ),
  );
  expect(named.length).toBeGreaterThan(40);
  const missing = named.filter(
    ({ page, heading }) =>
      !existsSync(join(root, page)) || (heading !== undefined && !headingsOf(page).map(anchor).includes(heading)),
  );
  expect(missing).toEqual([]);
});

test("no guide repeats a heading, so that each anchor names one section", () => {
  const repeated = pages
    .filter((page) => page.startsWith("docs/guides/"))
    .flatMap((page) => headingsOf(page).filter((heading, index, all) => all.indexOf(heading) !== index));
  expect(repeated).toEqual([]);
});
