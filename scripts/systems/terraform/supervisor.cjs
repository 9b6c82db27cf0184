"use strict";
// Runs one Terraform command that may write a state, in a process that outlives gvfx (supervised-run.ts starts it).
// - Terraform dies of SIGPIPE when the reader of its output is gone. This process reads until Terraform exits.
// - On a full disk Terraform truncates its state, fails to write errored.tfstate, and prints the state. This process
//   keeps that out of the output, and stores it.
// Sending the output to a file would avoid SIGPIPE, but would lose that state on a full disk, or leave it in a log.
// It imports only Node's modules, because it runs from the source tree, without the bundle.
const { spawn } = require("node:child_process");
const fs = require("node:fs");
const { basename, dirname, join } = require("node:path");
const { createInterface } = require("node:readline");
const { setTimeout: sleep } = require("node:timers/promises");

/** @type {import("./supervised-run").SupervisorSettings} */
const settings = JSON.parse(process.argv[2]);
const PARENT_CHECK_MS = 200;
const SAVE_RETRY_MS = 1_000;

/** Returns the result of `action`, or undefined if it throws. */
function attempt(action) {
  try {
    return action();
  } catch {
    return undefined;
  }
}

const log = attempt(() => fs.openSync(settings.log, "w", 0o600));

/** Passes a line on to gvfx and to the log. Neither has to work. */
function emit(stream, line) {
  attempt(() => stream.write(`${line}\n`));
  attempt(() => fs.writeSync(log, `${line}\n`));
}

/** Returns the text with its lineage and serial, if it is a whole state. */
function parseState(text) {
  const { lineage, serial } = attempt(() => JSON.parse(text)) ?? {};
  return typeof lineage === "string" && typeof serial === "number" ? { text, lineage, serial } : undefined;
}

const readState = (file) => parseState(attempt(() => fs.readFileSync(file, "utf8")));

/** Runs Terraform to its end. Returns its exit status, and the state if it printed one. */
async function runTerraform() {
  const terraform = spawn(settings.program, settings.args, { stdio: ["ignore", "pipe", "pipe"], detached: true });
  let interrupted = false;
  // Send one SIGINT at most: a second would end Terraform before it saves its state.
  const interrupt = () => void (interrupted ||= terraform.kill("SIGINT"));
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"]) process.on(signal, interrupt);
  if (!settings.finish) setInterval(() => process.ppid === settings.parent || interrupt(), PARENT_CHECK_MS).unref();

  let printed;
  /** The lines of what may be a state. Terraform indents one, and OpenTofu prints it on one line. */
  const held = [];
  const release = () => held.splice(0).forEach((line) => emit(process.stderr, line));
  createInterface({ input: terraform.stdout }).on("line", (line) => emit(process.stdout, line));
  createInterface({ input: terraform.stderr }).on("line", (line) => {
    if (line.startsWith("{")) release();
    else if (held.length === 0) return emit(process.stderr, line);
    held.push(line);
    if (line === "{" || line.startsWith(" ")) return;
    const state = parseState(held.join("\n"));
    if (!state) return release();
    printed = state;
    held.length = 0;
  });
  terraform.on("error", (error) => emit(process.stderr, `Error: ${error.message}`));
  const [code, signal] = await new Promise((done) => terraform.on("close", (...end) => done(end)));
  // Drop a state that was cut off.
  if (!held.some((line) => line.includes('"lineage"'))) release();
  if (signal) emit(process.stderr, `Terraform was ended by ${signal}`);
  return { status: code !== null && code >= 0 ? code : 1, printed };
}

/** Holds disk space beside the state. On a file system without copy-on-write, overwriting it needs no more. */
const reserve = `${settings.state ?? settings.errored}.${process.pid}.reserve`;

function createReserve() {
  const folder = dirname(reserve);
  // Remove the unused reserves of runs that a power loss or SIGKILL ended.
  for (const name of fs.readdirSync(folder)) {
    const pid = Number(/\.tfstate\.(\d+)\.reserve$/.exec(name)?.[1]);
    if (pid && !attempt(() => process.kill(pid, 0)) && !readState(join(folder, name)))
      fs.rmSync(join(folder, name), { force: true });
  }
  fs.writeFileSync(reserve, Buffer.alloc(settings.reserveBytes, " "), { mode: 0o600, flush: true });
}

/** Writes `text` over a temporary file, without first giving up its space, and renames that to `target`. */
function store(text, temporary, target) {
  const file = fs.openSync(temporary, fs.constants.O_WRONLY | fs.constants.O_CREAT, 0o600);
  try {
    fs.writeFileSync(file, text);
    fs.ftruncateSync(file, Buffer.byteLength(text));
    fs.fsyncSync(file);
  } finally {
    fs.closeSync(file);
  }
  fs.renameSync(temporary, target);
  return target;
}

/** Makes `unsaved` the local state. Returns undefined if another run has locked or advanced that state since. */
function storeAsState(unsaved) {
  const { state } = settings;
  if (!state || fs.existsSync(join(dirname(state), `.${basename(state)}.lock.info`))) return undefined;
  const stored = readState(state);
  if (stored && (stored.lineage !== unsaved.lineage || stored.serial > unsaved.serial)) return undefined;
  // Advance the serial, so that Terraform refuses every plan that was saved before.
  const text = unsaved.text.replace(/("serial": ?)\d+/, `$1${unsaved.serial + 1}`);
  store(`${text.trimEnd()}\n`, reserve, attempt(() => fs.realpathSync(state)) ?? state);
  attempt(() => fs.rmSync(settings.errored));
  return state;
}

function storeAsErrored(unsaved) {
  const { errored } = settings;
  return readState(errored) ? errored : store(unsaved.text, `${errored}.${process.pid}.tmp`, errored);
}

/** Stores a state that Terraform could not save. It may be the only copy, so this never gives up. */
async function save(unsaved) {
  const notify = (text) => emit(process.stderr, `${settings.noticePrefix}${text}`);
  for (let tries = 0; ; tries++) {
    const file = attempt(() => storeAsState(unsaved)) ?? attempt(() => storeAsErrored(unsaved));
    attempt(() => fs.rmSync(`${settings.errored}.${process.pid}.tmp`));
    if (file) return notify(`Terraform could not save its state. It was recovered, and is in ${file}`);
    // Even an empty file keeps other runs from planning.
    attempt(() => fs.appendFileSync(settings.errored, "", { mode: 0o600 }));
    if (tries === 0)
      notify(
        `Terraform's state cannot be written, and exists only in process ${process.pid}, which retries every second. ` +
          `Fix: free disk space for ${dirname(reserve)}, and do not kill that process`,
      );
    await sleep(SAVE_RETRY_MS);
  }
}

async function main() {
  for (const stream of [process.stdout, process.stderr]) stream.on("error", () => undefined);
  try {
    if (settings.reserveBytes > 0) createReserve();
  } catch (error) {
    attempt(() => fs.rmSync(reserve));
    emit(process.stderr, `Error: no space could be reserved for the state, so nothing was changed: ${error.message}`);
    emit(process.stderr, `Fix: free disk space for ${dirname(reserve)}, and repeat the command`);
    return 1;
  }
  const wasErrored = fs.existsSync(settings.errored);
  const { status, printed } = await runTerraform();
  const unsaved = printed ?? (wasErrored ? undefined : readState(settings.errored));
  if (unsaved) await save(unsaved);
  attempt(() => fs.rmSync(reserve));
  return status;
}

void main().then((status) => (process.exitCode = status));
