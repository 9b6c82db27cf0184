/** Compares the app's memory limits with what it needs and what the app nodes have. */
import type { Environment } from "../../../../environments/schema";
import { Size } from "../../../../contracts/units";
import { inconclusiveOutcome, passedOutcome, type CheckOutcome } from "../../../command/outcome";
import { passWithWarning, type DoctorCheck } from "../check";
import { planAppMemoryLimits } from "../../../systems/app/memory-limits";
import { listNodesToProbe } from "../probe/plan";

export function memoryCheck(env: Environment): DoctorCheck {
  const nodes = listNodesToProbe(env).filter(({ role }) => role === "app");
  return {
    id: "app.memory",
    target: "app",
    title: "memory limits",
    needs: nodes.map(({ user, host, port }) => `ssh ${user}@${host}:${port}`),
    async run(context) {
      // Ignore a failed node probe here, because that node's SSH check reports the error.
      const facts = await Promise.all(nodes.map((node) => context.facts(node).catch(() => undefined)));
      const totalsMib = facts.flatMap((node) => node?.memoryMib ?? []);
      return totalsMib.length === nodes.length
        ? checkMemorySufficient(env, totalsMib)
        : inconclusiveOutcome(
            "not checked: an app node's memory could not be read",
            "Restore SSH access to the app nodes (see above), and check that /proc/meminfo is readable there",
          );
    },
  };
}

/**
 * Checks the app's memory limits and the nodes' total memory against the app's estimated need. A shortage is only a
 * warning, because the need depends on the RL models and the amount of training history.
 */
export function checkMemorySufficient(env: Environment, totalsMib: readonly number[]): CheckOutcome {
  const { limits, smallNodes } = planAppMemoryLimits(env, totalsMib);
  const low = limits.filter(({ currentMib, neededMib }) => currentMib < neededMib);
  if (low.length + smallNodes.length === 0)
    return passedOutcome(limits.map(({ key, currentMib }) => `${key} ${Size.mebibytes(currentMib)}`).join(", "));
  const findings = [
    ...low.map(
      ({ key, currentMib, neededMib }) =>
        `${key} is limited to ${Size.mebibytes(currentMib)}, and the app's own job has ${Size.mebibytes(neededMib)}`,
    ),
    ...smallNodes.map(
      ({ name, totalMib, neededMib }) =>
        `${name} has ${Math.floor(totalMib / 1_024)}GiB, and needs ${Math.ceil(neededMib / 1_024)}GiB for the full limits`,
    ),
  ];
  const fixes = [
    ...low
      .filter(({ currentMib, fittedMib }) => fittedMib > currentMib)
      .map(({ key, fittedMib }) => `set resources.${key}.memoryMax to "${Size.mebibytes(fittedMib)}"`),
    ...(smallNodes.length > 0
      ? [`add memory to ${smallNodes.map(({ name }) => name).join(" and ")}, then run gvfx doctor again`]
      : []),
  ];
  return passWithWarning(
    ["the app may run out of memory under load, such as training", ...findings].join("\n"),
    fixes.join("; "),
  );
}
