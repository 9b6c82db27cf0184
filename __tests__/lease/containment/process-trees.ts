/** What a worker may start, each as a shell script: children that do not want to end, or cannot be found from their parent. */
import type { TemporaryFolder } from "./programs";

/** Ignores what can be ignored, and ends by itself never. */
export const signalIgnoringScript = (folder: TemporaryFolder): string =>
  folder.script("stubborn", "trap '' TERM INT HUP QUIT\nwhile :; do sleep 0.1; done");

/** Five that outlive their parent, which ignores SIGTERM: in sessions of their own, and adopted by the reaper. @returns how many are alive at least */
export function detachingFamily(folder: TemporaryFolder): { readonly command: string; readonly count: number } {
  const session = folder.script("session", "trap '' TERM HUP\nwhile :; do sleep 1; done");
  return {
    command: folder.script(
      "detached",
      `setsid ${session} &\n( setsid sh -c '( sleep 1000 & ) ; exec sleep 1000' & )\n( ( sleep 1000 & ) & )\nexec ${signalIgnoringScript(folder)}`,
    ),
    count: 6,
  };
}

/** Ten chains in which each process starts its detached follower and ends, among a hundred that wait. Killing them one by one never ends. */
export function forkingFamily(folder: TemporaryFolder): { readonly command: string; readonly count: number } {
  const relay = folder.script("relay", `sleep 0.1\nsetsid "$0" &`);
  return {
    command: folder.script(
      "forking",
      `i=0\nwhile [ $i -lt 100 ]; do sleep 1000 & i=$((i + 1)); done\ni=0\nwhile [ $i -lt 10 ]; do setsid ${relay} & i=$((i + 1)); done\nsleep 1000`,
    ),
    count: 110,
  };
}

/** Leaves dead children that nobody reaps while it lives, and afterwards only an init does. */
export const zombieLeavingScript = (folder: TemporaryFolder): string =>
  folder.script("careless", "for i in 1 2 3 4 5; do ( sleep 1000 & ) ; done\nsleep 0.01 & exec sleep 1000");
