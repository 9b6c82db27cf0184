/** Shell scripts that act as workers whose processes resist termination, or cannot be found through their parent. */
import type { TemporaryFolder } from "./programs";

/** Writes a script that ignores termination signals and never exits, and returns its path. */
export const signalIgnoringScript = (folder: TemporaryFolder): string =>
  folder.script("stubborn", "trap '' TERM INT HUP QUIT\nwhile :; do sleep 0.1; done");

/**
 * Writes a script that ignores SIGTERM, and starts five processes that outlive it, in separate sessions or as orphans.
 * `count` is the minimum number of live processes.
 */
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

/**
 * Writes a script that starts 100 idle processes, and ten chains in which each process starts a detached successor and
 * exits. Killing them one by one would never finish.
 */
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

/** Writes a script that leaves zombies, which it never reaps. After it exits, only an init reaps them. */
export const zombieLeavingScript = (folder: TemporaryFolder): string =>
  folder.script("careless", "for i in 1 2 3 4 5; do ( sleep 1000 & ) ; done\nsleep 0.01 & exec sleep 1000");
