/**
 * Finds the app's checkout on the legacy host, and reads the settings that the data migration needs. No password leaves
 * that host.
 */
import { quoteShellWord } from "../../../contracts/shell";
import type { EnvironmentFile } from "../../../environments/schema";
import { LEGACY_PID_FILES } from "../../../environments/schema/legacy-commands";
import { wrapToRunInCheckout } from "../../systems/legacy/shell";

const CHECKOUT_MARKER_FILE = "scripts/daemonize-backend.sh";

/** Shell script that prints `running <folder>` or `idle <folder>` for each checkout below the user's home. */
export const FIND_LEGACY_APP_CHECKOUTS_SCRIPT = wrapToRunInCheckout(
  ".",
  String.raw`find "$HOME/" -maxdepth 5 \( -name node_modules -o -name Library -o -name '.?*' \) -prune -o -path '*/${CHECKOUT_MARKER_FILE}' -print 2>/dev/null |
while IFS= read -r file; do
  folder=$(cd "$(dirname "$file")/.." && pwd)
  if kill -0 "$(cat "$folder/${LEGACY_PID_FILES.worker}" 2>/dev/null)" 2>/dev/null; then echo "running $folder"; else echo "idle $folder"; fi
done`,
);

/** Returns the folders of the checkouts whose worker is running, or of all checkouts if none is. */
export function parseCheckoutFolders(lines: readonly string[]): string[] {
  const running = valuesForKey(lines, "running");
  return running.length > 0 ? running : valuesForKey(lines, "idle");
}

export function buildCheckoutInspectionScript(folder: string): string {
  return wrapToRunInCheckout(
    ".",
    String.raw`cd ${quoteShellWord(folder)} 2>/dev/null || exit 0
echo "folder $(pwd)"
[ ! -f ${CHECKOUT_MARKER_FILE} ] || echo "app yes"
if [ -e .git ]; then
  echo "revision $(git rev-parse HEAD 2>/dev/null)"
  echo "repository $(git remote get-url origin 2>/dev/null | sed -E 's#^(https?://)[^/]*@#\1#')"
fi
setting() { sed -nE "s/^(export +)?$1=//p" backend/.env 2>/dev/null | tail -n 1 | tr -d "\"'\r" | sed 's/ .*//'; }
echo "database $(setting TIMESCALE_URL | sed -E 's#^[a-z]+://##; s#^.*@##; s#\?.*##')"
echo "schema $(setting TIMESCALE_SCHEMA)"`,
  );
}

export interface LegacyCheckoutFacts {
  readonly folder: string;
  readonly dataMove: NonNullable<EnvironmentFile["dataMove"]>;
}

/**
 * Parses the output of `buildCheckoutInspectionScript`. Returns undefined if the folder is not a checkout of the app.
 */
export function parseLegacyCheckoutFacts(lines: readonly string[]): LegacyCheckoutFacts | undefined {
  const value = (key: string): string | undefined => valuesForKey(lines, key)[0] || undefined;
  const [folder, repository, revision, schema] = ["folder", "repository", "revision", "schema"].map(value);
  if (!folder || !value("app")) return undefined;
  const [, host, port = "5432", database] = /^([\w.-]+)(?::(\d+))?\/([\w-]+)$/.exec(value("database") ?? "") ?? [];
  return {
    folder,
    dataMove: {
      app:
        repository && revision && /^[0-9a-f]{40}$/.test(revision)
          ? { from: "repository", repository, revision }
          : undefined,
      timescale: host ? { host, port: Number(port), database, schema } : undefined,
    },
  };
}

function valuesForKey(lines: readonly string[], key: string): string[] {
  return lines.filter((line) => line.startsWith(`${key} `)).map((line) => line.slice(key.length + 1));
}
