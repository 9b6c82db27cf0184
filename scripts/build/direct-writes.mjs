/** The lint rule `gvfx/whole-files`: a direct write leaves half a file when the disk is full or the process dies. */
import { projectPath } from "./project-path.mjs";

const FS_MODULE = /^(node:)?fs(\/promises)?$/;
const WRITE_FUNCTION = /^((writeFile|appendFile|copyFile|cp)(Sync)?|writev?Sync|createWriteStream)$/;

/** The files and folders that may write directly, by the reason why that is safe. */
const EXEMPT = {
  "they are the mechanism, or use it on a stream": [
    "contracts/atomic-file.ts",
    "scripts/procedure/json-lines.ts",
    "lab/dataset/write.ts",
    "migration/snapshot/reduce.ts",
  ],
  "the file or its folder gets its name only when it is complete": [
    "contracts/cache-file.cjs",
    "runtime/backup/run.ts",
    "runtime/backup/stream-files.ts",
    "runtime/shared/work-report.ts",
    "scripts/release/function-packages.ts",
    "migration/systems/convex-transfer.ts",
    "scripts/systems/terraform/supervisor.cjs",
    "scripts/systems/terraform/synth-process.ts",
  ],
  "the files are a backup's input, which is read only after the step has reported success": [
    "runtime/backup/cluster-snapshots.ts",
    "runtime/backup/collect.ts",
    "runtime/backup/objects.ts",
  ],
  "a missing line is appended again": ["contracts/git-ignore.ts"],
  "the file is an empty marker": ["runtime/app-preload/api-handler.ts", "runtime/backup/outage-retry.ts"],
  "they write to a pipe: in a loop, or less than PIPE_BUF": [
    "runtime/worker-lease/fence-worker.ts",
    "runtime/worker-lease/non-blocking-writer.ts",
  ],
  "the file is a log, or progress whose reader skips a torn line": [
    "migration/systems/convex-upload.ts",
    "scripts/systems/run.ts",
  ],
  "the files are scratch, or generated for development": [
    "images/build.mjs",
    "lab/bench/",
    "scripts/build/bindings/",
    "lab/conformance/",
    "lab/commands/images.mjs",
    "migration/data-move/adapters/app-source.ts",
    "scripts/systems/convex/cli.ts",
    "scripts/systems/ssh-stream.ts",
    "scripts/systems/ssh.ts",
  ],
};

/** @typedef {{ name?: string }} Name */

/**
 * Reports a write function that is imported from `fs`, destructured, or used as a property.
 * @param {{ filename: string, report(problem: { node: object, message: string }): void }} context
 * @returns {object} the AST visitor
 */
export function checkDirectWrites(context) {
  const file = projectPath(context.filename);
  if (Object.values(EXEMPT).some((paths) => paths.some((path) => file.startsWith(path)))) return {};
  /** @param {Name | undefined} node */
  const check = (node) => {
    if (node?.name && WRITE_FUNCTION.test(node.name))
      context.report({
        node,
        message:
          `${node.name} can leave half a file. Fix: use replaceFile (outside scripts/: writeFileAtomically) or JsonLinesFile, ` +
          "or list this file with its reason in scripts/build/direct-writes.mjs",
      });
  };
  return {
    /** @param {{ source: { value: string }, specifiers: { imported?: Name }[] }} node */
    ImportDeclaration({ source, specifiers }) {
      if (FS_MODULE.test(source.value)) for (const { imported } of specifiers) check(imported);
    },
    /** @param {{ properties: { key?: Name }[] }} node */
    ObjectPattern: ({ properties }) => properties.forEach(({ key }) => check(key)),
    MemberExpression: (/** @type {{ property: Name }} */ { property }) => check(property),
  };
}
