/** Collects the samples of each rollback trigger, and keeps those within the trigger's window. */
import type { ProcedureClaimTracker } from "./claims";
import type { GuardianConfig, GuardianCredentials, RollbackTriggerName } from "./config";
import type { ClockAndLogger } from "./clock-and-logger";
import { RollbackTriggerSampler } from "./sampler";
import type { CutoverSwitchTracker } from "./switch-tracker";
import { samplesInWindow, type RollbackTriggerSample } from "./verdict";

export class RollbackTriggerSampleCollector {
  private readonly sources: RollbackTriggerSampler;
  readonly byTrigger: Record<RollbackTriggerName, RollbackTriggerSample[]> = {
    duplicateIngestionRuns: [],
    unresolvedConvexWriteFailures: [],
    apiErrorRatio: [],
    rlErrorRatio: [],
  };

  constructor(
    private readonly settings: GuardianConfig,
    access: GuardianCredentials,
    private readonly runtime: ClockAndLogger,
    private readonly switches: CutoverSwitchTracker,
    private readonly claims: ProcedureClaimTracker,
  ) {
    this.sources = new RollbackTriggerSampler(settings.sources, access, runtime);
  }

  /** Samples the error ratios of the API and the RL service. Returns whether market data is arriving. */
  async probeServices(): Promise<boolean> {
    const [api, rl] = await Promise.all([this.sources.probeApi(), this.sources.probeRlService()]);
    this.addSamples(
      "apiErrorRatio",
      api.samples.map((sample) => this.attributeSample(sample)),
    );
    this.addSamples("rlErrorRatio", [this.attributeSample(rl)]);
    return api.fresh;
  }

  /** Samples the duplicate ingestion runs and the unresolved write failures. */
  async readIngestion(fresh: boolean): Promise<void> {
    const { triggers } = this.settings;
    const windows = {
      duplicates: triggers.duplicateIngestionRuns.windowMs,
      failures: triggers.unresolvedConvexWriteFailures.windowMs,
    };
    const { duplicates, failures } = await this.sources.readIngestion(windows, fresh);
    this.addSamples("duplicateIngestionRuns", [duplicates]);
    this.addSamples("unresolvedConvexWriteFailures", [failures]);
  }

  /**
   * Returns a probe sample as it applies to Nomad's services, or undefined if it does not apply. Probes go through the
   * gateway, so they do not measure Nomad's services while traffic goes to legacy. An error while Consul is also
   * unreachable becomes missing data: the fault may be this node's network, and an isolated guardian must not roll back
   * healthy services.
   */
  private attributeSample(sample: RollbackTriggerSample): RollbackTriggerSample | undefined {
    if (!this.switches.last) return { at: sample.at, missing: "it is not known yet where traffic goes" };
    if (this.switches.last.traffic.value !== "nomad" || this.claims.isInDowntime()) return undefined;
    return "error" in sample && sample.error && !this.switches.isConsulReachable
      ? {
          at: sample.at,
          missing: "it failed while Consul did not answer either, so the fault may be this node's own network",
        }
      : sample;
  }

  private addSamples(name: RollbackTriggerName, taken: (RollbackTriggerSample | undefined)[]): void {
    this.byTrigger[name].push(...taken.filter((sample) => sample !== undefined));
    this.byTrigger[name] = samplesInWindow(
      this.byTrigger[name],
      this.settings.triggers[name].windowMs,
      this.runtime.steadyNow(),
    );
  }
}
