/**
 * Detects and shows the approval URL of Tailscale SSH's check mode, which blocks a login until the operator opens that
 * URL. The URL arrives as an SSH banner.
 */
import { showNotice } from "../command/notices";

/** How to show the URL at which a Tailscale SSH login is approved, and whether an operator is present to open it. */
export interface SshApprovalPrompt {
  readonly interactive: boolean;
  readonly show: (text: string) => void;
}

const APPROVAL_URL_PATTERN = /To authenticate, visit: (https?:\/\/[\x21-\x7e]+)\s/;

/** Watches an ssh process's standard error for a Tailscale SSH approval URL. */
export class SshApprovalWatcher {
  private text: string = "";
  private url: string | undefined;

  /** @param abandon terminates the ssh process; called when no operator is present to open the URL */
  constructor(
    private readonly machine: string,
    private readonly abandon: () => void,
    private readonly prompt: SshApprovalPrompt = {
      interactive: Boolean(process.stdin.isTTY || process.stderr.isTTY),
      show: showNotice,
    },
  ) {}

  read(chunk: string): void {
    if (this.url !== undefined) return;
    this.text = this.text.slice(-1_000) + chunk;
    this.url = APPROVAL_URL_PATTERN.exec(this.text)?.[1];
    if (this.url === undefined) return;
    if (this.prompt.interactive)
      this.prompt.show(`Tailscale SSH to ${this.machine} waits for your approval: open ${this.url}`);
    else this.abandon();
  }

  /** The error message for an unapproved login; undefined if no approval was requested. */
  get failure(): string | undefined {
    return (
      this.url &&
      `Tailscale SSH to ${this.machine} needs your approval at ${this.url}. ` +
        `Run the command at a terminal and open the URL that it shows, or set the tailnet's SSH rule to "accept"`
    );
  }
}
