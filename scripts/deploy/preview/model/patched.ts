/** Reads a patched job back into its specification, from which the preview describes it. */
import type { ApiGroup, ApiTask } from "../../../../constructs/nomad/api";
import { renderJob } from "../../../../constructs/nomad/render";
import {
  isScheduledGroup,
  Probe,
  type GroupSpec,
  type JobSpec,
  type TaskSpec,
} from "../../../../constructs/nomad/spec";
import { Duration, Size, type Port } from "../../../../contracts/units";

const duration = (nanoseconds = 0): Duration => Duration.ms(Math.round(nanoseconds / 1e6));

/** Returns a specification with the patched values of the fields that the preview shows. */
export function readBackPatch(spec: JobSpec): JobSpec {
  if (!spec.patch) return spec;
  const groups = renderJob(spec).TaskGroups;
  const group = groups.find(({ Name }) => Name === spec.group.name) ?? groups[0];
  const rendered = groups.flatMap(({ Tasks }) => Tasks);
  const tasks = spec.group.tasks.map((task) =>
    readTask(
      task,
      rendered.find(({ Name }) => Name === task.name),
    ),
  );
  return { ...spec, group: { ...spec.group, ...readGroup(spec.group, group), tasks } as unknown as GroupSpec };
}

function readTask(task: TaskSpec, patched: ApiTask | undefined): TaskSpec {
  if (!patched) return task;
  // The defaults are Nomad's.
  const { CPU = 100, MemoryMB = 300, MemoryMaxMB } = patched.Resources ?? {};
  const memoryMax = MemoryMaxMB && MemoryMaxMB > 0 ? Size.mebibytes(MemoryMaxMB) : undefined;
  return {
    ...task,
    image: patched.Config.image,
    resources: { cpuMhz: CPU, memory: Size.mebibytes(MemoryMB), memoryMax },
  };
}

function readGroup(spec: GroupSpec, group: ApiGroup): object {
  const { Count, Constraints, Networks = [], Services = [], RestartPolicy: restart, Update: update } = group;
  return {
    count: Count ?? 1,
    constraints: Constraints.filter(({ Operand }) => Operand === "=" || Operand === "!=").map((it) => ({
      attribute: it.LTarget,
      operator: it.Operand,
      value: it.RTarget,
    })),
    ports: Networks.flatMap(({ DynamicPorts = [], ReservedPorts = [] }) => [...DynamicPorts, ...ReservedPorts]).map(
      ({ Label, To, Value }) => ({ label: Label, to: (To ?? Value) as Port, static: Value }),
    ),
    services: Services.flatMap(({ Name, PortLabel, Checks = [] }) =>
      Checks.map(({ Path, Interval, Timeout }) => {
        const timing = { interval: duration(Interval), timeout: duration(Timeout) };
        return {
          name: Name,
          port: PortLabel,
          check: Path ? Probe.fromHttpGet(Path, timing) : Probe.fromTcpConnect(timing),
        };
      }),
    ),
    ...(restart && {
      restart: {
        ...spec.restart,
        attempts: restart.Attempts,
        interval: duration(restart.Interval),
        mode: restart.Mode,
      },
    }),
    ...(update &&
      !isScheduledGroup(spec) && {
        canary: { count: update.Canary, autoPromote: update.AutoPromote },
        update: {
          ...spec.update,
          minHealthyTime: duration(update.MinHealthyTime),
          healthyDeadline: duration(update.HealthyDeadline),
          autoRevert: update.AutoRevert,
        },
      }),
  };
}
