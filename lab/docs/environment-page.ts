/** Generates docs/reference/environment.md from the fields of the environment schema. */
import { groupBy } from "../../scripts/command/collections";
import {
  buildEnvironmentFieldRows,
  KEY_PLACEHOLDER,
  parentPath,
  type EnvironmentFieldRow,
} from "./reference-environment";
import { readSchemaComments } from "./schema-comments";

export const ENVIRONMENT_PAGE_PATH = "docs/reference/environment.md";

/** The value with which a section opens, as it would stand in an environment file. */
export const SECTION_EXAMPLES: Readonly<Record<string, string>> = {
  egress: `{ exitNodes: ["witness"], addresses: ["198.51.100.7"], addressServices: ["https://api.ipify.org"] }`,
  gateway: `{ allowedOrigins: ["https://trading.example.com"] }`,
  resources: `{ api: { memory: "2GiB", memoryMax: "4GiB" } }`,
  tuning: `{ worker: { NEWS_SYNC_LIMIT: "100" } }`,
  app: `{
  settings: { SIGNAL_MAX_AGE_MIN: "int" },
  jobs: { report: { command: ["bun", "run", "scripts/report.ts"], memory: "1GiB", every: "6h" } },
}`,
  services: `{
  redis: { image: "redis:8", port: 6379, volume: "/data", reachableBy: ["operators"] },
}`,
  waivers: `[{ rule: "known-fields", job: "gvfx-rl-service", reason: "trains on the GPU" }]`,
};

const INTRODUCTION = `# The environment file

This reference lists every field of an [environment file](../guides/environments.md). The [glossary](glossary.md) explains terms such as witness, lease and legacy.

Parentheses give a field's default, and its type where that is not evident. Every field is optional unless marked **required**. An optional object may be omitted even if it has required fields. A field marked \`kind: hcp\`, for example, applies only with that setting.

In a path, \`[]\` stands for each item of a list, and \`NAME\` for a name that you choose. In a default, \`<name>\` stands for the environment's name. If that name is "production", \`gvfx-<name>\` is just \`gvfx\` (except in \`backend.workspacePrefix\`), and \`jwt-nomad-<name>\` is \`jwt-nomad\`.

Write a duration like \`"30s"\`, \`"1h30m"\` or \`"365d"\`, and a size like \`"512MiB"\`.`;

const sectionOf = ({ path }: EnvironmentFieldRow): string => path.split(/[.[]/)[0];
const nameOf = ({ path }: EnvironmentFieldRow): string => path.split(".").at(-1)!;

export function renderEnvironmentPage(root: string): string {
  const sections = [...groupBy(buildEnvironmentFieldRows(readSchemaComments(root)), sectionOf)];
  return [
    INTRODUCTION,
    renderFields(sections.flatMap(([, rows]) => (rows.length === 1 ? rows : []))),
    ...sections.flatMap(([name, rows]) => (rows.length === 1 ? [] : renderSection(name, rows))),
    "Generated from `environments/schema/` by `npm run docs`.\n",
  ].join("\n\n");
}

function renderSection(name: string, rows: readonly EnvironmentFieldRow[]): string[] {
  if (name === "lab")
    return [
      "## lab",
      "`lab` creates the machines as local containers. Omit it for real machines. " +
        "[The lab's schema](../../lab/environments/schema.ts) describes its fields:",
      `${rows
        .slice(1)
        .map(({ path }) => `\`${path}\``)
        .join(", ")}.`,
    ];
  const example = SECTION_EXAMPLES[name];
  return [`## ${name}`, ...(example ? [`\`\`\`ts\n${name}: ${example},\n\`\`\``] : []), renderFields(rows)];
}

/** Renders a list of fields, in which siblings with the same description share one entry. */
function renderFields(rows: readonly EnvironmentFieldRow[]): string {
  const groups = groupBy(rows, (row) => [parentPath(row.path), row.variant, row.type, describeField(row)].join());
  return [...groups.values()]
    .map((group) => {
      const [first] = group;
      const text = describeField(first);
      if (group.length === 1)
        return `- \`${first.path}\`${formatTraits(first)}: ${text.replace(KEY_PLACEHOLDER, nameOf(first))}`;
      const members = group.map((row) => `\`${nameOf(row)}\`${formatTraits(row)}`);
      return `- \`${parentPath(first.path)}.${KEY_PLACEHOLDER}\`: ${text} Keys: ${members.join(", ")}.`;
    })
    .join("\n");
}

/** Names the type only where neither the default, an example nor the description shows it. */
function formatTraits(row: EnvironmentFieldRow): string {
  const { variant, type, notes } = row;
  const fallback = isReason(row) && row.default !== "required" ? "none" : row.default;
  const hasDefault = fallback !== "none" && fallback !== "required";
  const hasExample = type !== "boolean" && notes.some(isExample);
  const isTypeShown = type === "string" || type === "object" || (/^\w+$/.test(type) && (hasDefault || hasExample));
  const traits = [variant && `\`${variant}\``, !isTypeShown && type, fallback !== "none" && fallback].filter(Boolean);
  return traits.length > 0 ? ` (${traits.join("; ")})` : "";
}

/** Matches an example that teaches no format: an IPv4 address, a plain name, or a repetition of the field's type. */
const OBVIOUS_EXAMPLE =
  / Example: `("([\d.]{7,}|server-\d|production|deploy|example-org|(tv-)?goldviewfx)"|\{"secret":"\w+"\})`\./;

const isExample = (note: string): boolean => note.startsWith("Example:");

/** Returns whether a field is free text that explains a choice. Its default or example would teach nothing. */
const isReason = ({ description }: EnvironmentFieldRow): boolean => description.startsWith("Why ");

function describeField(row: EnvironmentFieldRow): string {
  const isInSectionExample = SECTION_EXAMPLES[sectionOf(row)]?.includes(` ${nameOf(row)}: `);
  const needsExample = !isInSectionExample && !isReason(row) && row.type !== "boolean" && !row.type.startsWith('`"');
  const notes = row.notes.filter((note) => needsExample || !isExample(note));
  return (
    [row.description, ...notes]
      .join(" ")
      // These phrases serve the reader of a single comment. Here, the introduction and the glossary say as much.
      .replace(/ If omitted, (none|false|`(cron|image)` applies)\./, "")
      .replace(OBVIOUS_EXAMPLE, "")
      .replace(/third Nomad server \(witness\)|witness \(the third Nomad server\)/g, "witness")
      .replace(/\bdocs\/([\w/-]+\.md)(#[\w-]+)?/g, "[$1](../$1$2)")
  );
}
