/** Types for a doctor check and its outcomes. */
import type { DoctorContext } from "./context";
import type { CheckOutcome } from "../../command/outcome";

export interface DoctorCheck {
  /** Unique id in the JSON output, for example `server-1.clock`. */
  readonly id: string;
  /** The node or service that is checked. Results are grouped by target. */
  readonly target: string;
  readonly title: string;
  /** The endpoints and credentials that the check uses. */
  readonly needs: readonly string[];
  run(context: DoctorContext): Promise<CheckOutcome>;
}

/** A passing check outcome with a warning. It changes neither the overall verdict nor the exit status. */
type WarningOutcome = Extract<CheckOutcome, { verdict: "pass" }> & {
  readonly warning: true;
  readonly fix: string;
};

export function passWithWarning(detail: string, fix: string): WarningOutcome {
  return { verdict: "pass", warning: true, detail, fix };
}

export function isWarning(outcome: CheckOutcome): outcome is WarningOutcome {
  return "warning" in outcome;
}

export interface DoctorCheckSelection {
  /** Adds the checks that only a deploy needs: local tools, tailnet permissions and cluster adoption. @default false */
  readonly forDeploy?: boolean;
}

/** An item that doctor cannot check from this machine. The report lists it as not checked. */
export interface SkippedCheck {
  readonly title: string;
  readonly why: string;
  /** Instructions for checking the item manually. */
  readonly how: string;
}

/** The suggested fix when a check needs root access on a node. */
export const GRANT_SUDO_FIX = "Give the SSH user passwordless sudo (see the login check)";
