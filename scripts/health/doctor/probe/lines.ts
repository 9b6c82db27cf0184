/** Parses the `name=value` lines that a probe script printed on a node. */
import { PROBE_BEGIN_MARKER, PROBE_END_MARKER } from "./markers";

/** Thrown when a probe script's output is incomplete. */
export class IncompleteProbeOutput extends Error {
  constructor(message: string) {
    super(message);
    this.name = "IncompleteProbeOutput";
  }
}

export class ParsedProbeOutput {
  private readonly facts = new Map<string, string[]>();

  /** @throws IncompleteProbeOutput if the output lacks the begin or end marker */
  constructor(lines: readonly string[]) {
    const begin = lines.indexOf(PROBE_BEGIN_MARKER);
    const end = lines.lastIndexOf(PROBE_END_MARKER);
    if (begin < 0 || end < begin) throw new IncompleteProbeOutput("the probe script did not finish on the node");
    for (const line of lines.slice(begin + 1, end)) {
      const at = line.indexOf("=");
      if (at <= 0) continue;
      const name = line.slice(0, at);
      if (!this.facts.has(name)) this.facts.set(name, []);
      this.facts.get(name)?.push(line.slice(at + 1));
    }
  }

  readonly all = (name: string): string[] => this.facts.get(name) ?? [];
  readonly one = (name: string): string | undefined => this.all(name)[0];
  /** Returns the values of all `name=value` lines with this name, each split at `|`. */
  readonly parts = (name: string): string[][] => this.all(name).map((value) => value.split("|"));
}
