/**
 * The extension point for a sandbox: disposable machines that an add-on creates in place of the operator's
 * (docs/decisions/0011-lab-and-migration.md).
 */
import type { WriteRoute } from "../contracts/http-writes";
import { STACK_IDS } from "../contracts/stacks";
import { loadSandboxSettings } from "./add-ons";
import type { Environment } from "./schema";
import type { ValidationFinding } from "./schema/finding";

/** A validation rule that spans sections. It runs only if the sections that it needs are valid. */
export interface CrossCheck {
  readonly needs: readonly (keyof Environment)[];
  check(env: Environment): ValidationFinding[];
}

export interface Sandbox {
  /** Names the section that selects the sandbox in an environment file, the stack of its machines, and its command. */
  readonly name: keyof Environment;
  readonly checks: readonly CrossCheck[];
  /** Routes that only the sandbox's API serves, and that a trading halt lets through. */
  readonly apiWrites: readonly WriteRoute[];
  /** Returns further addresses, as `host:port`, at which a browser reaches the frontend. */
  listFrontendHosts(env: Environment): string[];
}

/** The installed sandbox, if there is one. */
export const SANDBOX: Sandbox | undefined = loadSandboxSettings<{ sandbox: Sandbox }>()?.sandbox;

/** Returns the sandbox that an environment, or the content of its file, selects. */
export function findSandbox(env: object): Sandbox | undefined {
  return SANDBOX && (env as Partial<Environment>)[SANDBOX.name] !== undefined ? SANDBOX : undefined;
}

/** Whether an environment runs in a sandbox, which has no users and may be disrupted without confirmation. */
export function isDisposableEnvironment(env: object): boolean {
  return findSandbox(env) !== undefined;
}

/** Returns the end of a message whose cause may be a sandbox that is not running; "" if none is installed. */
export function suggestSandboxStart(): string {
  return SANDBOX ? `; for a ${SANDBOX.name}: npm run ${SANDBOX.name}` : "";
}

/** Whether a stack creates a sandbox's machines. Only the sandbox's own command deploys it. */
export function isSandboxStack(stack: string): boolean {
  return stack === SANDBOX?.name;
}

/** The stacks that main.ts does not declare itself, in dependency order. */
export const RESERVED_STACK_IDS: readonly string[] = [...(SANDBOX ? [SANDBOX.name] : []), ...STACK_IDS];

/** Returns whether the project's main.ts declares a stack. */
export function isOwnStack(stack: string): boolean {
  return !RESERVED_STACK_IDS.includes(stack);
}
