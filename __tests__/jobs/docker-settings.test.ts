/** The Docker settings that every task has. */
import { haproxyConfig } from "../../constructs/gateway/haproxy";
import { JOB_BUILDERS } from "../../constructs/jobs/catalog";
import { MAX_OPEN_FILES, renderJob } from "../../constructs/nomad/render";
import { UNPINNED_IMAGES } from "../../contracts/images";
import { listDeployedJobNames } from "../../contracts/services";
import { production } from "../../environments/example";
import { parseEnvironment } from "../../environments/parse";

const env = parseEnvironment("production", production);

test("every Docker task sets an open files limit, and sets auth_soft_fail so that public images are pulled without registry credentials", () => {
  const tasks = Object.values(JOB_BUILDERS)
    .map((build) => build(env, UNPINNED_IMAGES))
    .filter(({ id }) => listDeployedJobNames(env).includes(id))
    .flatMap((job) => renderJob(job).TaskGroups.flatMap(({ Tasks }) => Tasks));
  expect(tasks.length).toBeGreaterThan(10);
  for (const { Config } of tasks) expect(Config).toMatchObject({ ulimit: [{ nofile: "16384" }], auth_soft_fail: true });
});

test("the open files limit covers both sides of each gateway connection, with room for listeners and checks", () => {
  const connections = Number(/^ *maxconn (\d+)$/m.exec(haproxyConfig(env))?.[1]);
  expect(2 * connections + 1_024).toBeLessThan(MAX_OPEN_FILES);
});
