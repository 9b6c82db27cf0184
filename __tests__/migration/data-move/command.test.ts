/** Tests the `gvfx data move` command line: exit codes, output, and how one command resumes another's work. */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { Command } from "commander";
import { createDataMoveCommands } from "../../../migration/data-move/command";
import { listMoveIds } from "../../../migration/data-move/journal";
import type { DataMoveStatusSummary } from "../../../migration/data-move/status";
import { parsed } from "../../command/support/parsed";
import type { ClientsDouble } from "./support/clients-double";
import { environment, Operator } from "./support/operator";

let operator: Operator;
let clients: ClientsDouble;
let folder: string;
beforeEach(() => ({ clients, folder } = operator = new Operator()));

const typed = (...args: readonly string[]) => operator.types(...args);

test("a successful move prints its steps and how long trading was halted, and writes record.json", async () => {
  await operator.reads("", "move");
  const record = JSON.parse(readFileSync(join(folder, listMoveIds(folder)[0], "record.json"), "utf8")) as {
    freeze: { haltedSeconds: number };
  };
  expect(record.freeze.haltedSeconds).toBeGreaterThan(0);
  expect(existsSync(join(folder, "lock"))).toBe(false);
  expect((await typed("move", "status")).code).toBe(0);
});

test("a dry run shows the plan and its blockers, and changes nothing", async () => {
  await operator.reads("nothing stands in the way", "move", "--dry-run");
  expect(listMoveIds(folder)).toEqual([]);
  clients.state.owners.worker = "nomad";
  clients.faults.stranger = "worker";
  expect((await typed("move", "--dry-run")).code).toBe(1);
  const json = JSON.parse((await typed("move", "--dry-run", "--json")).out) as { problems: string[]; steps: object[] };
  expect([json.problems.length, json.steps.length]).toEqual([2, 27]);
});

test("a move that stops reports how long legacy has been down, and how to resume or undo", async () => {
  clients.faults.importLoses = "trades";
  await operator.reads("an import that loses a row", "move");
  await operator.reads("", "move status");
  const parsed = JSON.parse((await typed("move", "status", "--json")).out) as DataMoveStatusSummary;
  expect(parsed).toMatchObject({ state: "open", failure: { step: "validate" } });

  // Another move is refused meanwhile, with any options.
  await operator.reads("another has not ended", "move");

  clients.faults = {};
  await operator.reads("", "move undo");
  expect(clients.state.running).toEqual({ worker: true, api: true });
  expect([(await typed("move", "undo")).code, (await typed("move", "--resume")).code]).toEqual([1, 1]);
  expect((await typed("move")).code).toBe(0);
  expect(listMoveIds(folder)).toHaveLength(2);
});

test("a killed move can be resumed with --resume, but not with a different version of the app's Convex functions", async () => {
  clients.killAt = { call: 80, after: true };
  expect((await typed("move")).code).toBe(2);
  clients.dead = false;
  clients.killAt = undefined;
  Object.assign(clients.app, { name: "def of git" });
  await operator.reads("other functions than it was begun with", "move", "--resume");
  Object.assign(clients.app, { name: "abc of git" });
  expect((await typed("move", "--resume", "--json")).code).toBe(0);
});

test("a move that is refused before any change leaves nothing to resume, so the next move is a new one", async () => {
  clients.state.owners.worker = "nomad";
  expect((await typed("move")).code).toBe(1);
  await operator.reads("refused before anything was changed", "move status");
  await operator.reads("nothing to take up", "move", "--resume");
  clients.state.owners.worker = "legacy";
  expect((await typed("move")).code).toBe(0);
  expect(listMoveIds(folder)).toHaveLength(2);
});

test.each([["--replace-everything"], ["--app-cannot-trade"], ["--accept-mixed-numbers"]])(
  "resuming with %s is refused for a move that was started without that flag, and accepted for one that was started with it",
  async (flag) => {
    clients.faults.importLoses = "trades";
    await typed("move");
    const calls = clients.calls.length;
    await operator.reads(flag, "move", "--resume", flag);
    expect(clients.calls.length).toBe(calls);
    clients.faults = {};
    await typed("move", "undo");
    clients.faults.importLoses = "trades";
    expect((await typed("move", flag)).code).toBe(1);
    // The move resumes, and stops at the same defect.
    expect((await typed("move", "--resume", flag)).said).toContain("trades");
  },
);

test("a dry run cannot be combined with a resume", () =>
  operator.reads("a dry run with --resume", "move", "--resume", "--dry-run"));

test("--accept-mixed-numbers applies to the whole move, including its resume and undo", async () => {
  clients.faults.importLoses = "trades";
  await typed("move", "--accept-mixed-numbers");
  await typed("move", "--resume");
  await typed("move", "undo");
  expect(operator.accepted).toEqual([true, true, true]);
  clients.faults = {};
  await typed("move");
  expect(operator.accepted.at(-1)).toBe(false);
});

test("an interrupted move prints the status command in the form needed for the current environment", async () => {
  const { announce } = clients;
  clients.announce = async (message) => {
    process.emit("SIGINT");
    return announce.call(clients, message);
  };
  await operator.reads("interrupted", "move");
});

test("an undo of a finished move that fails midway reports which changes are still in effect, and stops reporting them once it completes", async () => {
  await typed("move");
  const { exportTo } = clients.target;
  Object.assign(clients.target, { exportTo: async () => Promise.reject(new Error("no space left")) });
  await operator.reads("an export that fails", "move undo", "--give-up-new-writes");
  Object.assign(clients.target, { exportTo });
  await operator.reads("an undo that is taken up", "move undo");
});

test("a finished move is undone only with --give-up-new-writes", async () => {
  await typed("move");
  await operator.reads("finished", "move undo");
  expect((await typed("move", "undo", "--give-up-new-writes")).code).toBe(0);
  expect(clients.state.files["backend/.env"]).toContain("'http://127.0.0.1:3210'");
});

test("--resume, undo and status each report that there is no move when none was ever started", async () => {
  await operator.reads("nothing to take up", "move", "--resume");
  await operator.reads("none was ever begun", "move undo");
  await operator.reads("none was ever begun", "move status");
});

test("exits 2 when machines are unreachable, and starts nothing", async () => {
  Object.assign(clients.host, { inspect: () => Promise.reject(new Error("no route")) });
  await operator.reads("a host that is not reached", "move");
  const unopened = createDataMoveCommands(() => environment, {
    variables: {},
    logError: () => undefined,
    clients: () => Promise.reject(new Error("CONSUL_HTTP_TOKEN is not set")),
    folder: () => join(folder, "b"),
  });
  await parsed(new Command("data").addCommand(unopened[0]), ["move"], () => undefined);
  expect([process.exitCode, listMoveIds(join(folder, "b"))]).toEqual([2, []]);
});
