/** Checks what adopting the existing Nomad cluster would change, and whether anything blocks it. */
import {
  allowsPlaintextRpc,
  describePlaintextRpcChoice,
  findOpenPlaintextRpcChoice,
  SAFEGUARDS,
} from "../../../../environments/safeguards";
import type { Environment } from "../../../../environments/schema";
import { failedOutcome, inconclusiveOutcome, passedOutcome, type CheckOutcome } from "../../../command/outcome";
import { inspectRpc, type RpcInspection } from "../../../deploy/adopt/plaintext-rpc";
import { formatAdoptionPlan, planAdoption, type AdoptionPlan } from "../../../deploy/adopt/plan";
import { SshFailure, type SshTarget } from "../../../systems/ssh";
import type { DoctorCheck } from "../check";
import type { DoctorContext } from "../context";
import { listNodesToProbe } from "../probe/plan";

export function nomadClusterAdoptionChecks(env: Environment): DoctorCheck[] {
  if (!env.nomad.adopt) return [];
  const needs = listNodesToProbe(env).map(({ user, host, port }) => `ssh ${user}@${host}:${port}`);
  return [
    { id: "nomad.adoption", target: "Nomad", title: "adoption of the existing cluster", needs, run: checkAdoption },
  ];
}

async function checkAdoption({ env, sshTarget, programOptions }: DoctorContext): Promise<CheckOutcome> {
  const choice = findOpenPlaintextRpcChoice(env);
  if (choice) return failedOutcome(choice.what, choice.fix);
  const targets = new Map(listNodesToProbe(env).map((node) => [node.name, sshTarget(node)]));
  if (!targets.has(env.witness.name))
    return failedOutcome(
      "the witness (the quorum-only server) is one of the existing Nomad servers to adopt, but has no SSH settings",
      "Set witness.tailnetAddress and witness.ssh.hostKey in the environment file",
    );
  try {
    const machine = (name: string): SshTarget => targets.get(name)!;
    const plan = await planAdoption(env, machine, programOptions);
    if (plan || allowsPlaintextRpc(env)) return checkNomadAdoptionPlan(plan);
    return checkRpcRequiresTls(await inspectRpc(env, machine, programOptions));
  } catch (error) {
    if (!(error instanceof SshFailure)) throw error;
    return inconclusiveOutcome(`not checked: ${error.message}`, "Restore SSH access to every node first");
  }
}

export function checkNomadAdoptionPlan(plan: AdoptionPlan | undefined): CheckOutcome {
  if (!plan) return passedOutcome("no node runs a Nomad agent that is still to be adopted");
  const { problems } = plan;
  if (problems.length === 0) return passedOutcome(formatAdoptionPlan(plan).join("\n"));
  return failedOutcome(
    [
      "the foundation stack would refuse to adopt the existing Nomad agents:",
      ...problems.map(({ node, detail }) => `${node}: ${detail}`),
    ].join("\n"),
    [...new Set(problems.map(({ fix }) => fix))].join("; "),
  );
}

export function checkRpcRequiresTls({ plaintext, unknown, clients }: RpcInspection): CheckOutcome {
  if (plaintext.length > 0)
    return failedOutcome(
      `Nomad accepts RPC without TLS on ${plaintext.join(", ")}, so ${SAFEGUARDS.nomadRpcTls.risk}`,
      clients.length > 0
        ? `Its other clients are ${clients.join(", ")}: ${describePlaintextRpcChoice(clients).fix}`
        : "Deploy foundation. If that changes nothing, remove rpc_upgrade_mode from /etc/nomad.d/adopted, and restart one agent at a time",
    );
  if (unknown.length > 0)
    return inconclusiveOutcome(
      `not checked whether Nomad's RPC requires TLS on ${unknown.join(", ")}`,
      "Start Nomad there, and install a curl that supports telnet://",
    );
  return passedOutcome("the cluster is adopted, and every server refuses RPC without TLS");
}
