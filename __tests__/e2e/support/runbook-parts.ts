/**
 * The parts of each runbook and guide that the lab tests execute, found by keyword. `npm test` reads them all, so an
 * edit of a page that would break a lab test fails without a lab.
 */
import { getBackupNode, type Environment } from "../../../environments/schema";
import {
  blockCommandsIn,
  codeBlocksIn,
  commandsIn,
  GVFX,
  pick,
  readSection,
  readSteps,
  type RunbookStep,
  stepsIn,
} from "./runbook-text";

function readWritten(env: Environment, name: string) {
  const section = (title: string) => readSection(env, `docs/runbooks/${name}.md`, title);
  const [check, action, verification] = ["Check", "Action", "Verification"].map(section);
  return { section, check, action, steps: stepsIn(action), verification };
}

/** Reads a runbook whose steps have headings. `login` is the text of its Check section before the first step. */
function readHeaded(env: Environment, name: string) {
  return { steps: readSteps(env, `docs/runbooks/${name}.md`), login: readWritten(env, name).check };
}

/** Returns the commands of one procedure of the Postgres runbook, between the check and the verification. */
function readPostgresCommands(env: Environment, procedure: string): string[] {
  const { section, check, verification } = readWritten(env, "upgrade-postgres");
  return [check, section(procedure), verification]
    .flatMap(commandsIn)
    .map((command) => command.replace("BACKUP_NODE", getBackupNode(env).name));
}

function readNodeLoss(env: Environment) {
  const { steps, login } = readHeaded(env, "node-loss");
  const named = pick(steps, {
    find: "Find the lost node",
    worker: "Check the worker",
    app: "Check the app",
    replace: "is replaced",
    verify: "Check the platform",
  });
  return {
    login,
    ...named,
    ...pick(named.worker.otherwise, { explainWorker: "why gvfx-worker", purgeDisconnected: "/purge" }),
    ...pick(named.app.otherwise, { explainJobs: " why`" }),
    ...pick(named.replace.actions, {
      purgeNode: "/purge",
      install: "deploy foundation",
      acceptRepository: "accept-repository",
    }),
    ...pick(named.replace.otherwise, { readLogs: "journalctl" }),
  };
}

const readLaptopLost = (env: Environment) =>
  pick(readHeaded(env, "laptop-lost").steps, { restore: "Restore the kit", compare: "Compare the states" });

/** Reads total-loss.md, whose three cases each run some of its steps. `ending` has the steps of cases A and C. */
function readTotalLoss(env: Environment) {
  const { data, app, resume, verify, ...steps } = pick(readHeaded(env, "total-loss").steps, {
    fence: "Keep the worker",
    replace: "Replace both",
    install: "empty cluster",
    snapshot: "Nomad's snapshot",
    secrets: "the secrets",
    data: "Restore the data",
    app: "Start the app",
    resume: "resume trading",
    verify: "Check the platform",
  });
  const opening = pick(steps.fence.actions, { setUp: "unset NOMAD_TOKEN", blockWorker: "kv put", halt: "halt`" });
  const { shell } = pick(commandsIn(opening.setUp), { shell: "eval " });
  return { ...steps, ...opening, ending: { shell, data, app, resume, verify } };
}

/** Returns a step that is composed of a runbook's instructions, and checked by the commands of another. */
const composeStep = (title: string, actions: readonly string[], check: string): RunbookStep => ({
  title,
  actions,
  checkCommands: commandsIn(check),
  otherwise: [],
});

/** Returns the rows of the table in which the cutover's and the rollback's runbooks give each step's checks. */
const listStepRows = (section: (title: string) => string): string[] =>
  section("Check a step by hand").match(/^\| `.*/gm)!;

const listRowCommands = (row: string): string[] =>
  [...row.matchAll(/`gvfx ([^`]+)`/g)].map(([, command]) => `${GVFX} ${command}`);

export const RUNBOOK_PARTS = {
  /** Case A of total-loss.md. */
  "app-nodes-lost"(env: Environment) {
    const { fence, setUp, blockWorker, replace, ending } = readTotalLoss(env);
    const { checkSecrets, install } = pick(replace.actions, {
      checkSecrets: "secrets check",
      install: "deploy foundation",
    });
    return {
      voter: composeStep(fence.title, [setUp, blockWorker], checkSecrets),
      replace,
      ...ending,
      install,
      acceptRepository: readNodeLoss(env).acceptRepository,
      ...pick(ending.app.actions, {
        start: "restore --start",
        stopMetrics: "job allocs",
        purgeJobs: "-purge",
        deploy: "deploy app",
      }),
    };
  },
  "certificates-expired"(env: Environment) {
    const { check, action, verification } = readWritten(env, "certificates-expired");
    return {
      ...pick(blockCommandsIn(check), { check: " status" }),
      ...pick(blockCommandsIn(action), { rotate: "rotate certificates" }),
      verify: blockCommandsIn(verification),
    };
  },
  cutover(env: Environment) {
    const { section, check, action, verification } = readWritten(env, "cutover");
    const steps = listStepRows(section);
    const firstChange = steps.indexOf(pick(steps, { stop: "`stop-legacy-worker`" }).stop);
    const listChecks = (some: string[]) => [...new Set(some.flatMap(listRowCommands))];
    return {
      ...pick(blockCommandsIn(check), { status: "cutover status", plan: "cutover plan" }),
      ...pick(blockCommandsIn(action), { run: "cutover run" }),
      checksBefore: listChecks(steps.slice(0, firstChange)),
      checksAfter: listChecks(steps.slice(firstChange)),
      verify: commandsIn(verification),
    };
  },
  "data-move"(env: Environment) {
    const { check, action, verification } = readWritten(env, "data-move");
    return {
      ...pick(blockCommandsIn(check), { status: "move status", dryRun: "--dry-run" }),
      ...pick(blockCommandsIn(action), { move: "data move" }),
      ...pick(commandsIn(action), { resume: "--resume", undo: "undo" }),
      ...pick(commandsIn(verification), { verify: "move status" }),
    };
  },
  "data-node-lost"(env: Environment) {
    const { check, steps, verification } = readWritten(env, "data-node-lost");
    const named = pick(steps, {
      edit: "`dataPlane.node",
      restore: "--in-place",
      deployData: "deploy data-plane",
      resume: "(resume-trading.md)",
      editLegacy: "`CONVEX_URL`",
    });
    return { check: commandsIn(check), steps, ...named, verify: commandsIn(verification) };
  },
  "enable-checksums": (env: Environment) => ({
    commands: readPostgresCommands(env, "Enable data checksums").filter((command) => !command.endsWith("--version")),
  }),
  "laptop-lost": readLaptopLost,
  "node-loss": readNodeLoss,
  /** Case B of total-loss.md. */
  "nomad-servers-lost"(env: Environment) {
    const { fence, blockWorker, halt, install, snapshot, ending } = readTotalLoss(env);
    const blocks = codeBlocksIn(readWritten(env, "total-loss").section(`1. ${fence.title}`));
    const { login } = pick(blocks, { login: "management-token" });
    const { wait, ...named } = pick(snapshot.actions, {
      fetch: "--beside",
      restore: "snapshot restore",
      restart: "systemctl restart",
      wait: "node status",
      deploy: "deploy foundation",
    });
    return {
      login: `\`\`\`sh\n${login}\`\`\``,
      halt: `${blockWorker} ${halt}`,
      ...pick(install.actions, { synth: "diff foundation", install: " apply " }),
      ...named,
      ...pick(commandsIn(wait), { listNodes: "node status" }),
      ...pick(commandsIn(readNodeLoss(env).purgeNode), { purgeNode: "/purge" }),
      ...pick(ending.resume.actions, { giveLease: "lease give" }),
      snapshotPath: /`FOLDER([^`]+)/.exec(named.fetch)![1],
      verify: snapshot.checkCommands,
    };
  },
  "patch-day"(env: Environment) {
    const { check, steps, verification } = readWritten(env, "patch-day");
    const named = pick(steps, {
      halt: "trading halt",
      silence: "NAME --for",
      reboot: "systemctl reboot",
      wait: " status`",
      endSilence: "--end",
      resume: "trading resume",
    });
    return { login: check, check: commandsIn(check), ...named, verify: commandsIn(verification) };
  },
  "quorum-loss"(env: Environment) {
    const { steps, login } = readHeaded(env, "quorum-loss");
    const named = pick(steps, {
      find: "Find the servers",
      restart: "Restart the servers",
      recover: "only voter",
      verify: "Check the platform",
    });
    return {
      login,
      ...named,
      ...pick(named.restart.actions, { startNomad: "systemctl start nomad" }),
      ...pick(named.recover.actions, { writePeers: "systemctl stop nomad" }),
      ...pick(named.verify.otherwise, { cutoverStatus: "cutover status" }),
    };
  },
  reconcile(env: Environment) {
    const { section, check, action, steps, verification } = readWritten(env, "reconcile");
    const repairs = [...action.matchAll(/^\|.*\[(\w)([\w ]+)\]\(#.*/gm)].map(([row, first, rest]) => ({
      row,
      sql: codeBlocksIn(section(first.toUpperCase() + rest), "sql")[0],
    }));
    return {
      ...pick(commandsIn(check), { status: "trading status", psql: "psql" }),
      ...pick(codeBlocksIn(check, "sql"), { listTrades: "FROM trades" }),
      ...pick(steps, { halt: "trading halt", resume: "trading resume" }),
      ...pick(commandsIn(section("A rejected key, address or clock")), { rotateKey: "secrets rotate" }),
      repairs,
      verification,
    };
  },
  "restore-in-place"(env: Environment) {
    const { check, steps, verification } = readWritten(env, "restore-in-place");
    return {
      check: blockCommandsIn(check),
      ...pick(steps, { restore: "--in-place" }),
      exampleTime: /--time (\S+)/.exec(check)![1],
      fingerprint: `${GVFX} ${/`gvfx (data fingerprint)`/.exec(verification)![1]}`,
    };
  },
  "resume-trading"(env: Environment) {
    const { action, steps } = readWritten(env, "resume-trading");
    return { action, steps, ...pick(steps, { reconcile: "(reconcile.md)" }) };
  },
  "roll-back"(env: Environment) {
    const { section, action } = readWritten(env, "roll-back");
    return {
      commands: [...blockCommandsIn(action), ...listStepRows(section).flatMap(listRowCommands)],
      ...pick(blockCommandsIn(action), { run: "cutover roll-back" }),
    };
  },
  "secret-store-lost"(env: Environment) {
    const { steps, login } = readHeaded(env, "secret-store-lost");
    return {
      ...pick(blockCommandsIn(login), { loadKeys: "kit keys" }),
      ...pick(steps, { find: "missing secrets", restore: "Restore the secrets", verify: "Check the platform" }),
    };
  },
  "stop-trading"(env: Environment) {
    const { section, steps, verification } = readWritten(env, "stop-trading");
    const blocks = codeBlocksIn(section("Without the laptop"));
    return {
      ...pick(steps, { halt: "trading halt" }),
      ...pick(blocks, { viaApp: "kill-switch", viaConsul: "X-Consul-Token", checkLayers: "/.gvfx/trading" }),
      verification,
      resume: section("Resume"),
    };
  },
  /** Case C of total-loss.md. */
  "total-loss"(env: Environment) {
    const { setUp, blockWorker, install, secrets, ending } = readTotalLoss(env);
    const { deploy, diff, ...named } = pick(secrets.actions, {
      deploy: "deploy foundation",
      diff: "diff foundation",
      storeSecrets: "--secrets",
      replaceToken: "CONSUL_SNAPSHOT_TOKEN",
    });
    return {
      files: readLaptopLost(env).restore,
      cluster: composeStep(install.title, [setUp, blockWorker, ...install.actions, deploy], diff),
      secrets,
      ...named,
      ...ending,
      app: { ...ending.app, actions: ending.app.actions.filter((action) => !/^\d+\. Case A/.test(action)) },
    };
  },
  "upgrade-nomad-consul"(env: Environment) {
    const { steps } = readHeaded(env, "upgrade-nomad-consul");
    const login = readWritten(env, "upgrade-nomad-consul").action;
    const named = pick(steps, {
      notes: "upgrade notes",
      snapshot: "snapshot",
      consul: "own Consul",
      nodes: "the nodes",
      verify: "Check the platform",
    });
    return { login, ...named, ...pick(named.nodes.actions, { diff: "diff foundation", deploy: "deploy foundation" }) };
  },
  "upgrade-postgres": (env: Environment) => ({ commands: readPostgresCommands(env, "Upgrade to a minor release") }),
  "vault-sealed"(env: Environment) {
    const { steps, login } = readHeaded(env, "vault-sealed");
    const named = pick(steps, { find: "sealed servers", unseal: "Unseal each", verify: "Check the platform" });
    const fixes = pick(named.verify.otherwise, { replaceAllocation: "alloc stop", forceBackup: "periodic force" });
    return { login, ...named, ...fixes };
  },
};

export const GUIDE_PARTS = {
  app(env: Environment) {
    const section = (title: string) => readSection(env, "docs/guides/app.md", title);
    return {
      ...pick(stepsIn(section("Add a setting, a secret or a job")), {
        grant: "deploy foundation",
        putSecret: "secrets put",
        deploy: "deploy`",
        printSetting: "printenv",
      }),
      ...pick(stepsIn(section("Run a script")), { forceRun: "periodic force", readLogs: " logs " }),
      ...pick(commandsIn(section("Open psql")), { psql: "psql" }),
      ...pick(codeBlocksIn(section("Read Convex's data")), { openConvex: "http://CONVEX_ADDRESS" }),
    };
  },
  extend: (env: Environment) =>
    pick(stepsIn(readSection(env, "docs/guides/extend.md", "Add a service")), {
      pin: "images resolve",
      grant: "deploy foundation",
      putSecret: "secrets put",
      deploy: "deploy`",
      readLog: " logs ",
    }),
  "data-move": (env: Environment) =>
    pick(codeBlocksIn(readSection(env, "docs/guides/data-move.md", "Load an archived table")), { load: "ARCHIVE" }),
  restore: (env: Environment) => ({ login: readSection(env, "docs/guides/restore.md", "Credentials") }),
};

export type RunbookName = keyof typeof RUNBOOK_PARTS;
export type RunbookParts<Name extends RunbookName> = ReturnType<(typeof RUNBOOK_PARTS)[Name]>;

export const readRunbook = <Name extends RunbookName>(name: Name, env: Environment) =>
  RUNBOOK_PARTS[name](env) as RunbookParts<Name>;
