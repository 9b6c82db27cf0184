/** Reduces the output of one Terraform run to progress, warnings and errors. */
import { formatDuration, pluralize } from "../../command/format";

/** Callbacks that receive the summary of a Terraform run. */
export interface TerraformSummaryCallbacks {
  /** Receives progress lines. On a terminal, each may overwrite the previous one. @default nothing is shown */
  readonly say?: (line: string) => void;
  /** Receives lines that must stay visible: warnings and the log's path. @default `say` */
  readonly notify?: (line: string) => void;
}

/**
 * Interval between the progress lines that show that Terraform is still running. At this rate, ten minutes of output
 * fit on one screen.
 */
export const PROGRESS_INTERVAL_MS = 15_000;
const NAMED_RESOURCES = 3;
const LAST_PROVISIONER_LINES = 10;
/** Maximum lines shown of an error, which may quote a log or a provisioner's whole output. */
const MAX_ERROR_LINES = 40;

const CHANGE_STARTED = /^(\S.*?): (?:Creating|Modifying|Destroying)\.\.\./;
const CHANGE_COMPLETED = /^(\S.*?): (?:Creation|Modifications|Destruction) complete/;
const PROVISIONER_OUTPUT = /^(\S.*?) \((?:local|remote)-exec\): (.*)/;
/** Matches the first line of an error from a node's provisioning script. That line names the cause. */
const SCRIPT_ERROR = /\bERROR: /;
/**
 * Matches the lines that are always shown: the final result, the wait for the state lock, and an HCP Terraform run's
 * URL.
 */
const MILESTONE = /^(?:(?:Apply|Destroy) complete!|Acquiring state lock|https:\/\/\S+\/runs\/run-\S+$)/;
/** Matches a line of Terraform's output that ends a preceding warning. With -no-color, warnings have no end marker. */
const SECTION_START =
  /^(?:Error: |Outputs:$|─|Saved the plan|Releasing state lock|\w+ has been successfully initialized|\S+: (?:Still |Reading\.|Read complete|Refreshing |Provisioning ))/;
/**
 * A warning that `terraform init` always prints when it uses a provider mirror. Suppressed as harmless, because the
 * dependency lock file is generated and used only on this machine.
 */
const IRRELEVANT_WARNING = "Warning: Incomplete lock file information";

export class TerraformOutputSummarizer {
  /** The resources being changed, each with the output of its provisioner. */
  private readonly pending = new Map<string, string[]>();
  private completed = 0;
  private warning: string[] = [];
  private inOutputs = false;
  private readonly began = Date.now();
  private readonly timer = setInterval(() => this.reportProgress(), PROGRESS_INTERVAL_MS);

  /**
   * @param title names the Terraform run, such as "app apply"
   * @param shownWarnings warnings that were already shown and are skipped, because an apply repeats the warnings of its
   * plan
   */
  constructor(
    private readonly title: string,
    private readonly output: TerraformSummaryCallbacks,
    private readonly shownWarnings = new Set<string>(),
  ) {}

  /** Processes one trimmed line of Terraform's output. */
  read(line: string): void {
    // Ignore the values of Terraform outputs: they are arbitrary text, which may resemble any other line.
    if (this.inOutputs) return;
    const started = CHANGE_STARTED.exec(line);
    const completed = CHANGE_COMPLETED.exec(line);
    const provisioner = PROVISIONER_OUTPUT.exec(line);
    const milestone = MILESTONE.test(line);
    const warning = line.startsWith("Warning: ");
    if (started || completed || provisioner || milestone || warning || SECTION_START.test(line)) this.flushWarning();
    if (warning || this.warning.length > 0) this.warning.push(line);
    else if (provisioner) this.readProvisioner(provisioner[1], provisioner[2]);
    else if (started) this.pending.set(started[1], []);
    else if (completed) this.complete(completed[1]);
    else if (milestone) this.output.say?.(line);
    else this.inOutputs = line === "Outputs:";
  }

  /** Stops reporting progress. Call it when Terraform has exited. */
  close(): void {
    clearInterval(this.timer);
    this.flushWarning();
  }

  /**
   * Returns the last output of each unfinished provisioner, followed by Terraform's errors. That output is needed
   * because Terraform reports only a remote provisioner's exit status. Returns nothing if Terraform printed no error.
   */
  describeFailure(transcript: string): string[] {
    const errors = transcript.split(/^(?=Error: )/m).filter((part) => part.startsWith("Error: "));
    if (errors.length === 0) return [];
    return [
      ...[...this.pending].flatMap(([address, lines]) =>
        selectFailureLines(lines).map((line) => `${address}: ${line}`),
      ),
      ...errors.flatMap((error) => omitMiddleLines(error.split("\n").filter((line) => line.trim() !== ""))),
    ];
  }

  notify(line: string): void {
    (this.output.notify ?? this.output.say)?.(line);
  }

  private complete(address: string): void {
    // With `create_before_destroy`, Terraform prints the "(deposed …)" suffix when a destroy starts, but not when it
    // ends.
    const deposed = [...this.pending.keys()].find((key) => key.startsWith(`${address} (deposed`));
    if (!this.pending.delete(address) && deposed) this.pending.delete(deposed);
    this.completed++;
  }

  private readProvisioner(address: string, text: string): void {
    if (/\bwarning:/i.test(text)) this.notify(`${address}: ${text}`);
    // Skip the first line of a local-exec provisioner, which quotes its whole script.
    if (text.startsWith("Executing: ")) return;
    const lines = this.pending.get(address) ?? [];
    lines.push(text);
    this.pending.set(address, lines);
  }

  private flushWarning(): void {
    const [heading, ...details] = this.warning.splice(0);
    if (heading === undefined || heading.startsWith(IRRELEVANT_WARNING)) return;
    const text = [heading, ...details].join("\n  ");
    if (!this.shownWarnings.has(text)) this.notify(text);
    this.shownWarnings.add(text);
  }

  private reportProgress(): void {
    const names = [...this.pending]
      .slice(0, NAMED_RESOURCES)
      .map(([address, lines]) => (lines.length > 0 ? `${address} (${lines.at(-1)})` : address));
    const others = this.pending.size - names.length;
    const parts = [
      `running for ${formatDuration(Date.now() - this.began)}`,
      ...(this.completed > 0 ? [`${pluralize(this.completed, "operation")} done`] : []),
      ...(names.length > 0 ? [`waiting for ${names.join(", ")}${others > 0 ? ` and ${others} more` : ""}`] : []),
    ];
    this.output.say?.(`${this.title}: ${parts.join("; ")}`);
  }
}

/** Returns a provisioner's last lines, extended back to the start of its error message. */
function selectFailureLines(lines: readonly string[]): readonly string[] {
  const start = lines.findIndex((line, at) => SCRIPT_ERROR.test(line) || at >= lines.length - LAST_PROVISIONER_LINES);
  return omitMiddleLines(lines.slice(start));
}

/** Shortens a long error. Its cause is at the start, and its fix at the end. */
function omitMiddleLines(lines: readonly string[]): readonly string[] {
  const omitted = lines.length - MAX_ERROR_LINES;
  return omitted > 0 ? lines.toSpliced(MAX_ERROR_LINES / 2, omitted, `(${pluralize(omitted, "line")} omitted)`) : lines;
}
