import { parsed } from "../command/support/parsed";
import { expectTranscript } from "../command/support/transcript";
import { Command } from "commander";
import { createLeaseCommand } from "../../scripts/worker/command";
import { ALLOCATION, ConsulDouble, OWNER, TOKEN } from "./support/consul-double";
import { environment as production } from "../jobs/support/example-environment";

/** Workers that run on the legacy host without the lease. */
let unleased: string[] = [];

const SESSION = "5e551011-0000-4000-8000-000000000001";

let consul: ConsulDouble;
beforeEach(async () => {
  consul = await new ConsulDouble().start();
  consul.set(OWNER, "legacy");
  consul.standby();
  unleased = [];
});
afterEach(async () => {
  process.exitCode = undefined;
  await consul.close();
});

async function lease(
  args: readonly string[],
  variables: Readonly<Record<string, string>> = { CONSUL_HTTP_TOKEN: TOKEN, CONSUL_HTTP_ADDR: consul.url },
) {
  const written: string[] = [];
  const errorLines: string[] = [];
  const command = createLeaseCommand(() => production, {
    unleased: async () => unleased,
    variables,
    write: (text) => void written.push(text),
    logError: (text) => void errorLines.push(text),
  });
  await parsed(new Command().addCommand(command), ["lease", ...args], (text) => void errorLines.push(text));
  const said = written.join("\n");
  const errorOutput = errorLines.join("\n");
  expect(said + errorOutput).not.toContain(TOKEN);
  return { said, errorOutput, code: process.exitCode };
}

const given = (owner: string): void => consul.set(OWNER, owner);
const byHand = (): void => void (unleased = ["process 12 (bun run src/jobs/worker.ts)"]);
const holds = (phase = "active", reason: string | null = null): void => {
  consul.take(SESSION);
  consul.says(phase, SESSION, reason);
};

/**
 * Runs the command and compares its output with the transcript.
 * @returns the exit status
 */
async function reads(scene: string, variables?: Readonly<Record<string, string>>): Promise<unknown> {
  const { said: written, errorOutput, code: status } = await lease(["status"], variables);
  expectTranscript("lease status", [], { written, errorOutput, status }, [], scene);
  return status;
}

test("the lease status is healthy when Nomad is the owner and its worker holds the lease, and shows the holder, its node and since when", async () => {
  given("nomad");
  consul.take(SESSION, `nomad on server-1 (allocation ${ALLOCATION})`);
  consul.says("active", SESSION);
  expect(await reads("")).toBe(0);
});

test("`lease status --json` prints the worker lease's status as JSON", async () => {
  given("nomad");
  holds();
  const { said, code } = await lease(["status", "--json"]);
  expect(code).toBe(0);
  expect(JSON.parse(said)).toMatchObject({
    environment: "production",
    owner: "nomad",
    verdict: "held",
    healthy: true,
    holder: { session: SESSION, side: "nomad", worker: { node: "server-1", phase: "active" } },
    next: [],
  });
});

describe("`lease status` reports healthy and exits 0 in this case:", () => {
  test.each<[string, () => void]>([
    ["legacy holds it under its own wrapper, although its host is not asked", () => consul.take(SESSION)],
    [
      "before the first deploy there is no owner, and a legacy worker",
      () => {
        byHand();
        consul.keys.delete(OWNER);
      },
    ],
    ["before a cutover the one legacy worker knows of no lease", byHand],
    [
      "one that went back to the owner it had before keeps the lease it had",
      () => {
        given("nomad");
        holds();
        given("legacy");
        given("nomad");
      },
    ],
    [
      "a worker that cannot be asked: Consul's word counts",
      () => {
        given("nomad");
        consul.take(SESSION);
        consul.states.length = 0;
      },
    ],
    [
      "a session that the token may not see is not gone",
      () => {
        given("nomad");
        holds();
        consul.maySeeSessions = false;
      },
    ],
  ])("%s", async (scene, arrange) => {
    arrange();
    expect(await reads(scene)).toBe(0);
  });
});

describe("`lease status` reports unhealthy, suggests a fix and exits 1 in this case:", () => {
  test.each<[string, string, () => void]>([
    ["legacy owns it and none runs", "nobody", () => undefined],
    [
      "a legacy worker without the lease beside Nomad's",
      "two",
      () => {
        byHand();
        given("nomad");
        holds();
      },
    ],
    [
      "a legacy worker without the lease while nobody may run",
      "two",
      () => {
        byHand();
        given("nobody");
      },
    ],
    ["no owner key", "nobody", () => void consul.keys.delete(OWNER)],
    ["the owner is nobody", "nobody", () => given("nobody")],
    ["the owner is somebody", "nobody", () => given("somebody")],
    [
      "Nomad's worker stands by for a lock-delay",
      "nobody",
      () => {
        given("nomad");
        consul.says("standby", null, "the lease was refused");
      },
    ],
    [
      "no allocation is registered",
      "nobody",
      () => {
        given("nomad");
        consul.workers = [];
      },
    ],
    [
      "a session that no registered worker has",
      "unrenewed",
      () => {
        given("nomad");
        consul.take(SESSION);
      },
    ],
    [
      "held by Nomad's worker after the owner was given to legacy",
      "handing-over",
      () => {
        given("nomad");
        holds("draining", "the owner is legacy");
        given("legacy");
      },
    ],
    [
      "held by somebody who took it earlier, and nothing says who",
      "handing-over",
      () => {
        consul.take(SESSION);
        given("nomad");
      },
    ],
    [
      "held by whoever wrote that it is legacy",
      "handing-over",
      () => {
        consul.take(SESSION, "legacy on server-1 (PID 4711 of nomad)");
        given("nomad");
      },
    ],
    ...[
      ["a holder that is acquiring", "starting", "acquiring"] as const,
      ["a holder that is draining", "ending", "draining"] as const,
    ].map(([scene, verdict, phase]): [string, string, () => void] => [
      scene,
      verdict,
      () => {
        given("nomad");
        holds(phase);
      },
    ]),
  ])("%s", async (scene, verdict, arrange) => {
    arrange();
    expect(JSON.parse((await lease(["status", "--json"])).said)).toMatchObject({ verdict, healthy: false });
    expect(await reads(scene)).toBe(1);
  });
});

test("`lease status` reads the state again if the lease changes holder between its reads of the key and of the session", async () => {
  given("nomad");
  consul.take(SESSION);
  consul.says("active", "other");
  let polls = 0;
  consul.onRequest = ({ path }) => {
    if (!path.startsWith("/v1/session") || polls++ > 0) return;
    consul.release();
    consul.take("other");
  };
  const { said, code } = await lease(["status", "--json"]);
  expect(code).toBe(0);
  expect(JSON.parse(said)).toMatchObject({ holder: { session: "other" } });
});

describe("`lease status` exits 2 with the problem, the reason and a fix when it cannot query Consul:", () => {
  test.each<[string, () => Readonly<Record<string, string>>]>([
    ["no token", () => ({ CONSUL_HTTP_ADDR: consul.url })],
    ["a token that Consul does not know", () => ({ CONSUL_HTTP_ADDR: consul.url, CONSUL_HTTP_TOKEN: "another" })],
    ["an address that is none", () => ({ CONSUL_HTTP_ADDR: "http://:x", CONSUL_HTTP_TOKEN: TOKEN })],
    ["nobody there", () => ({ CONSUL_HTTP_ADDR: "127.0.0.1:1", CONSUL_HTTP_TOKEN: TOKEN })],
  ])("%s", async (scene, variables) => {
    expect(await reads(scene, variables())).toBe(2);
  });

  test("a token that may not read the keys is not mistaken for missing keys", async () => {
    consul.mayReadKeys = false;
    expect(await reads("a token that may not read the keys")).toBe(2);
  });

  test("Consul has no leader", async () => {
    consul.failure = 500;
    expect(await reads("no leader")).toBe(2);
  });
});
