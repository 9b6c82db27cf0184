/** The real Postgres, with its job's settings, releases the locks of clients whose node dies. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { postgresJob } from "../../constructs/jobs/postgres";
import { TCP_SETTINGS } from "../../constructs/jobs/tcp-settings";
import { DEAD_NODE_DETECTION_TIMEOUT_MS } from "../../contracts/keepalive";
import { POSTGRES_PATH, postgresMissing } from "../data/backup/support/postgres-server";
import { environment, pinned } from "../jobs/support/example-environment";
import { createWait } from "../support/wait";
import { CAN_LINK_NODES, LinkedNodes, LOCAL } from "./support/linked-nodes";

const missing = postgresMissing() ?? (CAN_LINK_NODES ? undefined : "namespaces cannot be created");
const until = createWait({ ms: 60_000, everyMs: 200 });
const PATH = POSTGRES_PATH;
/** Postgres refuses to run as root. */
const AS_USER = ["unshare", "--map-user=1000", "--map-group=1000"];

(missing ? test.skip : test)(
  `a dead client's locks are released within 30 s, and a frozen client keeps its own${missing ? ` (skipped: ${missing})` : ""}`,
  async () => {
    const folder = mkdtempSync(join(tmpdir(), "gvfx-dead-client-"));
    const [data, hba] = [join(folder, "data"), join(folder, "pg_hba.conf")];
    const nodes = new LinkedNodes();
    const [{ args = [], sysctl }] = postgresJob(environment, pinned).group.tasks;
    expect(sysctl).toEqual(TCP_SETTINGS);
    try {
      await nodes.create();
      writeFileSync(hba, "host all all all trust\n");
      nodes.run(
        "local",
        `PATH='${PATH}' ${AS_USER.join(" ")} initdb --auth=trust --no-sync --username=postgres ${data}`,
      );
      const overrides = ["-D", data, "-h", LOCAL, "-k", folder, "-c", `hba_file=${hba}`, "-c", "shared_buffers=8MB"];
      const server = nodes.start("local", [...AS_USER, ...args, ...overrides], { PATH });
      await until(() => server.output.includes("ready to accept"), "Postgres starts");
      const psql = ["psql", "-XAt", "-h", LOCAL, "-U", "postgres"];
      const connect = (side: "local" | "remote", sql: string) => {
        const { child } = nodes.start(side, psql, { PATH });
        child.stdin!.write(`${sql}\n`);
        return child;
      };
      const query = "SELECT objid FROM pg_locks WHERE locktype = 'advisory' ORDER BY 1";
      const listLocks = () =>
        nodes
          .run("local", `PATH='${PATH}' ${psql.join(" ")} -c "${query}"`)
          .trim()
          .split("\n");
      connect("remote", "BEGIN; SELECT pg_advisory_xact_lock(1);");
      connect("remote", "SELECT pg_advisory_lock(2), pg_sleep(600);");
      const frozen = connect("local", "SELECT pg_advisory_lock(3);");
      await until(() => listLocks().length === 3, "every client holds its lock");
      frozen.kill("SIGSTOP");
      nodes.silence();
      await pause(DEAD_NODE_DETECTION_TIMEOUT_MS);
      expect(listLocks()).toEqual(["3"]);
      server.child.kill("SIGQUIT");
      await until(() => server.endedAt !== undefined, "Postgres stops");
    } finally {
      nodes.destroy();
      rmSync(folder, { recursive: true });
    }
  },
  180_000,
);
