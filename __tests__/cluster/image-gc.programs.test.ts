/** Runs gvfx-image-gc against a double of the Docker CLI. The lab's aging test runs it on a real engine. */
import { spawnSync } from "node:child_process";
import { chmodSync, readFileSync, utimesSync } from "node:fs";
import { imageGcFiles } from "../../constructs/cluster/image-gc";
import { RunFolder } from "../data/backup/support/run-folder";
import { environment } from "../jobs/support/example-environment";

const DOCKER_DOUBLE = `#!/bin/sh
for last; do :; done
case "$1 $2" in
  "events "*) ls containers; [ ! -e stopped ] || exit 0; exec sleep 9 ;;
  "container inspect") cat "containers/$last" ;;
  "image ls") ls images ;;
  "image inspect") cat "images/$last" ;;
  "image rm") echo "$last" >>removed ;;
esac`;

let folder: RunFolder;
beforeEach(() => {
  folder = new RunFolder();
  chmodSync(folder.write("docker", DOCKER_DOUBLE), 0o755);
  // The id, the repository, and the days since the first and the last use.
  for (const [id, repository, ...days] of [
    ["standby", "api", 9, 8],
    ["today", "api", 0.5, 0.5],
    ["failed", "api", 2, 2],
    ["rollback", "api", 60, 50],
    ["old", "api", 70, 60],
    ["tagged", "api", 80, 70],
    ["shared", "api", 90, 80],
    ["postgres", "postgres", 300, 200],
    ["unseen", "api"],
  ] as const) {
    folder.write(`images/${id}`, `${repository}@${id}\n${id === "tagged" ? "api:mine\n" : ""}`);
    for (const [index, age] of days.entries())
      utimesSync(folder.write(`${index === 0 ? "first" : "last"}/${id}`, ""), 0, Date.now() / 1000 - age * 86_400);
  }
  folder.write("containers/1", "sha256:standby\nNOMAD_NAMESPACE=gvfx\n");
  folder.write("containers/2", "sha256:shared\nNOMAD_NAMESPACE=gvfx-other\n");
});
afterEach(() => folder.remove());

function prune() {
  const removed = folder.write("removed", "");
  const { status } = spawnSync("sh", ["-c", imageGcFiles(environment)[0].content, "gc", folder.data, "gvfx", "2"], {
    env: { PATH: `${folder.data}:${process.env.PATH}` },
  });
  return [status, readFileSync(removed, "utf8")];
}

test("removes old Docker images, but keeps those needed for a failover or a rollback and those that other programs use", () => {
  expect(prune()).toEqual([0, "api@failed\napi@old\n"]);
});

test("removes no image if Docker stopped while its events were being watched", () => {
  folder.write("stopped", "");
  expect(prune()).toEqual([1, ""]);
});
