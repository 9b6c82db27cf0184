/** Refuses to start Postgres on another node's volumes, which may be outdated, unless a restore has replaced them. */
import { z } from "zod";
import { ProblemError } from "../../contracts/problem";
import { JOBS } from "../../contracts/services";
import { askYesNo, type Ask } from "../command/confirm";
import { errorMessage } from "../command/format";
import { gvfxInvocation } from "../command/invocation";
import { parseJson } from "../command/json";
import { connectToProcedureClaimStore } from "../procedure/open-claims";
import type { Connection } from "../systems/connection";
import { createConsulHaltStore } from "../trading/halt-store";
import { readPlan } from "./diff/plan";

/** Names of the node that Postgres is deployed on, and of the planned one. */
export interface DataNodeChange {
  readonly from: string;
  readonly to: string;
}

const constraintSchema = z.object({ LTarget: z.string().optional(), RTarget: z.string().optional() });
const jobSchema = z.object({ TaskGroups: z.array(z.object({ Constraints: z.array(constraintSchema) })) });

/** Returns the Postgres job's old and new node in a plan; undefined if the job is new or stays on its node. */
export function findDataNodeChange(stack: string, plan: unknown): DataNodeChange | undefined {
  const change = readPlan(stack, plan).changes.find(({ address }) => address === `nomad_job.${JOBS.postgres}`);
  const [from, to] = [change?.before, change?.after].map((values) => {
    const job = jobSchema.safeParse(parseJson(typeof values?.jobspec === "string" ? values.jobspec : "")).data;
    return job?.TaskGroups[0]?.Constraints.find(({ LTarget }) => LTarget === "${node.unique.name}")?.RTarget;
  });
  return from && to && from !== to ? { from, to } : undefined;
}

/**
 * Allows the change during an unfinished restore in place, which keeps the app stopped until trading is halted.
 * Data that was put in place by hand, or while Consul was down, leaves no such claim. The operator can then vouch for
 * it at a terminal, unless trading is known not to be halted.
 * @throws ProblemError if the change is not allowed
 */
export async function requireRestoredDataNode(
  connection: Connection,
  { from, to }: DataNodeChange,
  ask: Ask | undefined,
): Promise<void> {
  let finding = "No restore in place has replaced them";
  let mayVouch: boolean;
  try {
    const claims = await connectToProcedureClaimStore(connection).all();
    if (claims.some(({ kind, deployable }) => kind === "restore" && deployable?.includes("data-plane"))) return;
    mayVouch = (await createConsulHaltStore(connection).read()).record?.state === "halted";
  } catch (error) {
    finding = `Consul cannot confirm a restore or a trading halt (${errorMessage(error).split("\n")[0]})`;
    mayVouch = true;
  }
  const danger =
    `Postgres would move from ${from} to ${to}, and start on the volumes there. ${finding}. ` +
    "If they are outdated, the app loses all later trades, and its kill switch reverts.";
  const question = `${danger}\nIf the current data is on ${to} and trading is halted, type the node's name (${to}):`;
  if (mayVouch && (await askYesNo(ask, question, to.toLowerCase()))) return;
  const { name } = connection.env;
  const gvfx = gvfxInvocation(name);
  throw new ProblemError(
    "data-node-not-restored",
    { from, to },
    `data-plane was not deployed: ${danger}\n` +
      `Fix: set dataPlane.node to "${from}" again, or first restore to ${to}: ${gvfx} data restore --in-place --confirm ${name}\n` +
      `If you put the current data there yourself: ${gvfx} trading halt, then deploy from a terminal.`,
  );
}
