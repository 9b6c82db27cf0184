/** Collects validation problems. The first few of each kind per zip member are listed, and the rest are counted. */
import type { SnapshotProblem } from "./types";

/** Problems listed per kind and zip member: enough to show a pattern, and few enough to read. */
export const MAX_LISTED_PROBLEMS_PER_KIND = 10;

export class ProblemCollector {
  private readonly listed: { -readonly [K in keyof SnapshotProblem]: SnapshotProblem[K] }[] = [];
  private readonly kinds = new Map<string, { count: number; last: { more?: number } }>();

  /**
   * Records a problem, or only counts it once enough of its kind are listed.
   * @param member name of the zip member, without a line number
   * @param kind groups the problems of one member for counting
   */
  add(member: string, problem: SnapshotProblem, kind: string = problem.what): void {
    const key = `${member}\0${kind}`;
    const known = this.kinds.get(key);
    if (known && known.count >= MAX_LISTED_PROBLEMS_PER_KIND) {
      known.last.more = (known.last.more ?? 0) + 1 + (problem.more ?? 0);
      return;
    }
    const entry = { ...problem };
    this.listed.push(entry);
    this.kinds.set(key, { count: (known?.count ?? 0) + 1, last: entry });
  }

  all(): readonly SnapshotProblem[] {
    return this.listed;
  }
}
