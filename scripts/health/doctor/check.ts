/** What a check is, and its possible outcomes. */
import type { DoctorContext } from "./context";
import type { Outcome } from "../../command/outcome";

export interface Check {
  /** Unique, for scripts that read the JSON, for example `server-1.clock`. */
  readonly id: string;
  /** What is checked: a node, or a service. Results are grouped by it. */
  readonly target: string;
  readonly title: string;
  /** What it connects to, and the credentials that it uses. */
  readonly needs: readonly string[];
  run(context: DoctorContext): Promise<Outcome>;
}

/** A pass that deserves attention. It changes neither the verdict nor the exit status. */
export type Warning = Extract<Outcome, { verdict: "pass" }> & { readonly warning: true; readonly mend: string };

export function warn(detail: string, mend: string): Warning {
  return { verdict: "pass", warning: true, detail, mend };
}

export function isWarning(outcome: Outcome): outcome is Warning {
  return "warning" in outcome;
}

export interface CheckScope {
  /** Adds what only a deploy needs: its tools, its rights in the tailnet and the adoption. @default false */
  readonly forDeploy?: boolean;
}

/** Something that cannot be checked from here. The report lists it as not checked. */
export interface NotChecked {
  readonly title: string;
  readonly why: string;
  /** How to check it by hand. */
  readonly how: string;
}

/** The fix for anything that only root can see on a node. */
export const GRANT_SUDO = "Give the SSH user passwordless sudo (see the login check)";
