/**
 * Converts client errors into check results: "failed" if the service is unreachable, and "inconclusive" if the check
 * cannot run.
 */
import { ZodError } from "zod";
import { UnexpectedResponse, Unreachable } from "./http";
import { failedOutcome, inconclusiveOutcome, type CheckOutcome } from "../command/outcome";

export interface ServiceCheckTarget {
  /** The service's name, for messages. */
  readonly name: string;
  readonly address: string;
  /** Whether the service is on the public internet, rather than set in the environment file. @default false */
  readonly public?: boolean;
  /** Environment variable that names the CA's PEM file, where there is one. */
  readonly caVariable?: string;
  /** Whether `caVariable` is set. */
  readonly caGiven?: boolean;
  /** Command that checks the service manually. */
  readonly checkCommand: string;
}

/**
 * Runs a check of a service, and converts client errors to a failed or inconclusive result.
 * @param after name of the earlier check that tests whether the service is reachable; omit it in that check itself
 */
export async function checkService(
  service: ServiceCheckTarget,
  check: () => Promise<CheckOutcome>,
  after?: string,
): Promise<CheckOutcome> {
  try {
    return await check();
  } catch (error) {
    if (after !== undefined && error instanceof Unreachable && error.reason !== "interrupted")
      return inconclusiveOutcome(`not checked: ${service.name} is not responding`, `Resolve ${after} first`);
    return explainError(service, error);
  }
}

function explainError(service: ServiceCheckTarget, error: unknown): CheckOutcome {
  const { name, address, checkCommand } = service;
  const hostname = new URL(address).hostname;
  const correct = service.public ? "" : `Correct ${address} in the environment file, or `;
  if (error instanceof UnexpectedResponse)
    return inconclusiveOutcome(error.message, `Check it: ${checkCommand}; the server at ${address} may not be ${name}`);
  if (error instanceof ZodError)
    return inconclusiveOutcome(
      `${name} responded in an unrecognized format`,
      `Check it: ${checkCommand}; the server at ${address} may not be ${name}, or has a version that this command does not know`,
    );
  if (!(error instanceof Unreachable)) throw error;
  switch (error.reason) {
    case "interrupted":
      return inconclusiveOutcome(
        "the service had not responded when the check stopped waiting",
        "Run gvfx doctor again",
      );
    case "untrusted":
      return explainUntrusted(service, error);
    case "not-tls":
      return failedOutcome(
        `${error.message}: the server does not use TLS`,
        `Correct the scheme of ${address} in the environment file, or turn on TLS in ${name}`,
      );
    case "client-certificate":
      return inconclusiveOutcome(
        `${name} requires client certificates`,
        `Configure ${name} to accept HTTP clients without a client certificate: Terraform and the cluster authenticate with tokens only`,
      );
    case "name":
      return service.public
        ? explainNoEgress(service, error)
        : failedOutcome(error.message, `${correct}make this machine resolve the name: ping -c 1 ${hostname}`);
    case "timeout":
    case "unrouted":
      return service.public
        ? explainNoEgress(service, error)
        : failedOutcome(
            error.message,
            `Join this machine to the tailnet (tailscale status), check that its policy lets you reach ${address}, then: ${checkCommand}`,
          );
    default:
      return service.public
        ? explainNoEgress(service, error)
        : failedOutcome(error.message, `${correct}start ${name}; then: ${checkCommand}`);
  }
}

/** Returns an inconclusive result for a public service that this machine cannot check without internet access. */
function explainNoEgress({ checkCommand }: ServiceCheckTarget, error: Unreachable): CheckOutcome {
  return inconclusiveOutcome(error.message, `Give this machine internet access, then: ${checkCommand}`);
}

function explainUntrusted(
  { name, address, caVariable, caGiven }: ServiceCheckTarget,
  error: Unreachable,
): CheckOutcome {
  if (caVariable && !caGiven)
    return inconclusiveOutcome(
      `${error.message}: this machine does not trust the CA`,
      `export ${caVariable}=<PEM file of the CA that signed ${name}'s certificate>`,
    );
  const caFix = caVariable
    ? `the file in ${caVariable} must contain the CA that signed it`
    : "check that no proxy intercepts the connection";
  return failedOutcome(
    `${error.message}: Terraform and the nodes would refuse it too`,
    `Give ${name} a certificate that is valid for ${new URL(address).hostname}; ${caFix}`,
  );
}
