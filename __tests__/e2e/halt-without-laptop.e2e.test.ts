/** The runbook's halts without gvfx, from its own text, on other devices of the lab's tailnet. */
import { kvPaths } from "../../contracts/kv";
import { quoteShellWord } from "../../contracts/shell";
import { readStackOutputs } from "../../scripts/systems/terraform/state-outputs";
import { request } from "../../scripts/systems/http";
import { describeUnless } from "../systems/terraform/support/terraform";
import { flattenBooks } from "./support/exchange-account";
import { HaltScenario } from "./support/halt-scenario";
import {
  access,
  requestConsul,
  dataTestsMissing,
  environment,
  eventually,
  inMachine,
  namespace,
  OPERATOR,
} from "./support/lab-fixture";
import { readRunbook } from "./support/runbook-parts";
import { step } from "./support/sequence";

describeUnless(dataTestsMissing(), "halting trading without the gvfx CLI", () => {
  const scenario = new HaltScenario();
  const { viaApp, viaConsul, checkLayers } = readRunbook("stop-trading", environment);
  const follow = async (device: string, block: string, login = "") =>
    (await inMachine(device, "sh", "-ec", `NODE=${environment.nodes[1].tailnetAddress}\n${login}\n${block}`)).output;

  afterAll(async () => {
    await scenario.attempts?.stop();
    await flattenBooks();
    await request("http://127.0.0.1:18080/lab/reset", { method: "POST" });
  });

  step("setup: before any halt, an order sent to the app reaches the exchange", 6, async () => {
    await requestConsul(`/v1/kv/${kvPaths(namespace).traffic}`, { method: "PUT", body: "nomad" });
    await scenario.start();
  });

  async function expectBothLayers(): Promise<void> {
    await eventually(60, async () =>
      expect(await follow("device", checkLayers)).toMatch(/"trading": ?"halted"[^]*"kill_switch": ?true/),
    );
    await eventually(60, async () =>
      expect(await scenario.trading("status")).toMatchObject({
        gateways: [
          { state: "halted", inFlight: 0 },
          { state: "halted", inFlight: 0 },
        ],
        // The lab's data has not moved, so legacy has a switch of its own, which these steps do not reach.
        killSwitches: [
          { database: "platform", state: "on", inFlight: 0 },
          { database: "legacy", state: "off" },
        ],
        halt: { reason: "no laptop" },
      }),
    );
    await scenario.countOrdersFromNow();
    await scenario.resume();
  }

  step("a user's device halts trading through the app's API, without a token", 5, async () => {
    await follow("device", viaApp);
    await expectBothLayers();
  });

  step("an operator's device halts trading through Consul's API, with the cutover operator's token", 5, async () => {
    const login = `export CURL_CA_BUNDLE=$(mktemp); echo ${quoteShellWord(access().consul.caPem!)} >$CURL_CA_BUNDLE
      CONSUL_HTTP_ADDR=https://${environment.consul.servers[0]}:8501
      NOMAD_NAMESPACE=${namespace}
      TOKEN=${readStackOutputs(environment, "cutover")!["operator-consul-token"]!.value}`;
    expect(await follow(OPERATOR, viaConsul, login)).toMatch(/^true/);
    await expectBothLayers();
  });
});
