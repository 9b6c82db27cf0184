/** `gvfx lab break` and `gvfx lab heal`: inject faults into the lab's machines and jobs, and revert them. */
import { setTimeout as pause } from "node:timers/promises";
import { Argument, Option, type Command } from "commander";
import { containerAddress } from "../../constructs/names";
import { Duration } from "../../../contracts/units";
import type { Environment } from "../../../environments/schema";
import { LabDockerClient } from "../../systems/docker";
import { listLabMachines } from "../../systems/machines";
import { connectToLabNomad } from "../../systems/clients";
import { FAULT_ACTIONS, FaultInjector, DEFAULT_PACKET_DELAY, type FaultAction } from "./fault-injector";
import { describeFaultRecord } from "./active-faults";
import { CONSUL_SERVERS_TARGET, NOMAD_SERVERS_TARGET } from "./targets";
import { createCommandActionFactory } from "../../../scripts/systems/command-context";
import type { CommandIo } from "../../../scripts/command/io";
import { parseDuration } from "../../../scripts/command/options";
import { EXIT_CODE } from "../../../scripts/command/exit-codes";
import { declareModes, refuseFlags } from "../../../scripts/command/modes";
import { requireLab } from "../../environments/require-lab";
import type { Lab } from "../../environments/schema";

interface BreakCommandDependencies extends CommandIo {
  /** Creates the fault injector. @default uses the local Docker daemon */
  readonly breaker?: (env: Environment, lab: Lab) => FaultInjector;
}

/** Creates a fault injector for the local lab. */
export function createLabFaultInjector(env: Environment, lab: Lab, engine = new LabDockerClient()): FaultInjector {
  return new FaultInjector({
    env,
    engine,
    machines: listLabMachines(env, lab),
    network: lab.network.name,
    toolImage: lab.images.node,
    // Connect on first use, so that machine faults can be injected while Nomad is down.
    jobs: {
      allocations: async () => connectToLabNomad(env).allocations(),
      restartAllocation: async (id) => connectToLabNomad(env).restartAllocation(id),
    },
    ...(lab.tailnet
      ? { operator: { tailnet: lab.tailnet.operator, container: containerAddress(lab, lab.tailnet.operator) } }
      : {}),
  });
}

export function registerBreakCommand(
  lab: Command,
  environment: () => Environment,
  io: BreakCommandDependencies = {},
): void {
  const { breaker = createLabFaultInjector } = io;
  declareModes(lab.command("break"), "writes")
    .description("stop, kill, pause, partition, slow down or restart machines or jobs")
    .addArgument(new Argument("<action>", "the fault to inject").choices(FAULT_ACTIONS))
    .argument(
      "<name...>",
      `machines, ${CONSUL_SERVERS_TARGET} (all three servers), ${NOMAD_SERVERS_TARGET} (partition only), or jobs (kill, pause, restart)`,
    )
    .addOption(
      new Option("--for <time>", "heal after this time, for example 30s, or on Ctrl-C").argParser(parseDuration),
    )
    .addOption(
      new Option("--delay <time>", "for slow: the delay per packet")
        .argParser(parseDuration)
        .default(DEFAULT_PACKET_DELAY, `${DEFAULT_PACKET_DELAY}`),
    )
    .addHelpText("after", EXAMPLES)
    .action(
      createCommandActionFactory(environment, io, { interrupt: {} })(
        async (
          { env, write, signal },
          action: FaultAction,
          names: string[],
          { for: time, delay }: { readonly for?: Duration; readonly delay: Duration },
          command: Command,
        ) => {
          if (action !== "slow") refuseFlags(command, ["--delay"], `"lab break ${action}"`);
          const faults = breaker(env, requireLab(env));
          if (!time) {
            const broken = await faults.break(action, names, { delay }, write);
            if (broken.length > 0) write("recorded; undo with: npm run gvfx -- lab heal");
            return EXIT_CODE.ok;
          }
          if (action === "restart")
            throw new Error("a restart is not a lasting fault, so it takes no duration.\nFix: remove --for");
          const until = new Date(Date.now() + time.milliseconds);
          const broken = await faults.break(action, names, { delay, until }, write);
          write(`heals in ${time}, or on Ctrl-C`);
          await pause(time.milliseconds, undefined, { signal }).catch(() => undefined);
          await faults.heal({ entries: broken }, write);
          return signal.aborted ? EXIT_CODE.interrupted : EXIT_CODE.ok;
        },
      ),
    );
}

export function registerHealCommand(
  lab: Command,
  environment: () => Environment,
  io: BreakCommandDependencies = {},
): void {
  const { breaker = createLabFaultInjector } = io;
  const run = createCommandActionFactory(environment, io);
  declareModes(lab.command("heal"), "writes")
    .description("revert all injected faults, or those of the named targets")
    .argument("[name...]", "names as given to break")
    .action(
      run(async ({ env, write }, names: string[]) => {
        const faults = breaker(env, requireLab(env));
        const healed = await faults.heal(names.length > 0 ? { names } : {}, write);
        const left = faults.activeFaults.read();
        if (healed.length === 0)
          write(`nothing ${names.length > 0 ? `of ${names.join(", ")} ` : ""}is recorded as broken`);
        for (const entry of left) write(`still broken: ${describeFaultRecord(entry)}`);
        if (healed.length > 0) write("check the lab with: npm run gvfx -- lab status");
      }),
    );
}

const EXAMPLES = `
Examples:
  gvfx lab break pause server-1 --for 30s        a machine that hangs
  gvfx lab break partition server-2              isolated; published ports still respond
  gvfx lab break stop consul --for 10m           no Consul
  gvfx lab break partition nomad-servers         no quorum, while clients and tasks keep running
  gvfx lab break slow openbao --delay 500ms
  gvfx lab break relay-only server-2             reachable only through the tailnet's relay
  gvfx lab break small-packets server-2          a path MTU black hole
  gvfx lab break expire-key server-2             its tailnet key expires
  gvfx lab break untag server-2                  it loses the platform's tags
  gvfx lab break kill gvfx-api                   its processes crash`;
