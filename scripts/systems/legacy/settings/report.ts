/**
 * Formats the differences between legacy's settings and the platform's, with the environment file lines that would
 * resolve them.
 */
import type { UncopyableSettingReason, SettingDifference } from "./compare";

const ADVICE_BY_OBSTACLE: Readonly<Record<UncopyableSettingReason, string>> = {
  unknown: "If the app needs it, declare it in app.settings or app.secrets",
  secret:
    "It looks like a secret. If it is one, store it as one (docs/guides/app.md#change-the-app); otherwise copy it yourself",
  ambiguous: "Its value has a variable, a stray quote or an unusual character. Copy the intended value yourself",
  invalid: "Legacy's value is not valid for this setting. Correct it there",
  file: "It names a path on the legacy host, which the platform's containers do not have",
  cookies:
    "Set TRADINGVIEW_USE_BROWSER, store the file with `gvfx secrets put TRADINGVIEW_COOKIES --file FILE`, and accept this difference",
  unsupported: "It cannot work on the platform (docs/guides/app.md#the-app-on-the-platform)",
  fixed: "The platform does not allow legacy's value",
  derived: "The platform derives it from markets, like the backend's list",
  unset: "To match legacy, remove it from tuning",
};

/** Formats the differing settings and how to resolve them. Returns no lines if there are none. */
export function formatDifferences(differences: readonly SettingDifference[]): string[] {
  if (differences.length === 0) return [];
  const lines = formatEnvironmentLines(differences);
  return [
    "These settings differ between legacy and the platform, so the app would behave differently after the cutover:",
    ...differences.flatMap(formatDifference),
    ...(lines.length > 0
      ? ["To keep legacy's values, merge these lines into the environment file, and deploy:", ...lines]
      : []),
    `To accept a difference, add its key to legacy.acceptedDifferences. The cutover does not pass until each is removed or accepted`,
  ];
}

function formatDifference({ key, fields, legacy, platform, obstacle }: SettingDifference): string[] {
  const show = (value: string | null | undefined): string =>
    value === undefined ? "(not shown)" : value === null ? "unset" : JSON.stringify(value);
  return [
    `  ${key} (${fields.join(", ") || "not in the catalog"}): legacy ${show(legacy)}, platform ${show(platform)}`,
    ...(obstacle ? [`    ${ADVICE_BY_OBSTACLE[obstacle]}.`] : []),
  ];
}

/** The `tuning` and `markets` properties of an environment file, as TypeScript. */
function formatEnvironmentLines(differences: readonly SettingDifference[]): string[] {
  const tuning = new Map<string, string[]>();
  const markets: string[] = [];
  for (const { key, fields, legacy, obstacle } of differences) {
    if (obstacle || !legacy) continue;
    for (const [group, name] of fields.map((field) => field.split("."))) {
      if (group === "markets") markets.push(`${name}: ${JSON.stringify(legacy.split(",")).replaceAll(",", ", ")},`);
      else tuning.set(name, [...(tuning.get(name) ?? []), `${key}: ${JSON.stringify(legacy)},`]);
    }
  }
  const sections = [...tuning].flatMap(([name, lines]) => formatBlock(name, lines));
  return indent([...formatBlock("tuning", sections), ...formatBlock("markets", markets)]);
}

const indent = (lines: readonly string[]): string[] => lines.map((line) => `  ${line}`);

const formatBlock = (name: string, lines: readonly string[]): string[] =>
  lines.length === 0 ? [] : [`${name}: {`, ...indent(lines), "},"];
