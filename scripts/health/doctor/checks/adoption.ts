/** Checks what adopting the existing Nomad cluster would change, and whether anything blocks it. */
import type { Environment } from "../../../../environments/schema";
import { failedOutcome, inconclusiveOutcome, passedOutcome, type CheckOutcome } from "../../../command/outcome";
import { formatAdoptionPlan, planAdoption, type AdoptionPlan } from "../../../deploy/adopt/plan";
import { SshFailure } from "../../../systems/ssh";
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
  const targets = new Map(listNodesToProbe(env).map((node) => [node.name, sshTarget(node)]));
  if (!targets.has(env.witness.name))
    return failedOutcome(
      "the witness (the quorum-only server) is one of the existing Nomad servers to adopt, but has no SSH settings",
      "Set witness.tailnetAddress and witness.ssh.hostKey in the environment file",
    );
  try {
    return checkNomadAdoptionPlan(await planAdoption(env, (name) => targets.get(name)!, programOptions));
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
