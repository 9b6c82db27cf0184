import { execFileSync } from "node:child_process";
import { chmodSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { buildTarLiveBackupStreamScript } from "../../../scripts/data/restore/fetch/fetch";
import { RunFolder } from "../backup/support/run-folder";

test.each(["cat", "tar"])(
  "a restore copies the partial WAL segment even if the WAL receiver renames it just before %s reads it",
  (program) => {
    const folder = new RunFolder();
    try {
      const [segment] = ["wal/01.partial", "base", "stream.json", "mark.json"].map((name) =>
        folder.write(`gvfx-backup/stream/s/${name}`, "b"),
      );
      const rename = `case "$*" in *.partial | -c*) mv ${segment} ${segment.replace(".partial", "")} ;; esac`;
      chmodSync(
        folder.write(`doubles/${program}`, `#!/bin/sh\n${rename}\nPATH='${process.env.PATH}' exec ${program} "$@"\n`),
        0o755,
      );
      const to = new Date();
      const replay = { stream: "s", base: "b", source: { kind: "live", node: "a" }, until: to, to } as const;
      execFileSync("sh", ["-c", buildTarLiveBackupStreamScript(folder.data, replay, join(folder.data, "copy"))], {
        env: { PATH: `${folder.data}/doubles:${process.env.PATH}` },
      });
      expect(readFileSync(join(folder.data, "copy/wal", program === "cat" ? "01" : "01.partial"), "utf8")).toBe("b");
    } finally {
      folder.remove();
    }
  },
);
