import { findUnwritableConsulKeys } from "../../migration/key-permissions";
import { UnexpectedResponse } from "../../scripts/systems/http";
import { parseProgramNames } from "../../migration/systems/legacy-readiness";

test.each([
  ["systemctl --user start gvfx-worker", ["systemctl"]],
  ["A=1 nohup bun run 'x; y' >log 2>&1 & echo $! >pid", ["bun", "echo"]],
  ["cd frontend && ./start.sh && ~/bin/notify", ["cd", "~/bin/notify"]],
  ["set -a; . ./env; tool-of-that-file", ["set"]],
  ["bash -c 'command -v lsof >/dev/null || { echo no; exit 1; }'", ["lsof", "bash"]],
  ['"$HOME/bin/start" now', []],
])("parseProgramNames extracts the programs that this shell command needs: %s", (command, programs) =>
  expect(parseProgramNames(command)).toEqual(programs),
);

test("findUnwritableConsulKeys lists a key for which Consul returns 403, and throws when Consul returns 500", async () => {
  const kv = {
    mayWrite: () => Promise.reject(new Error("only a dry run queries the authorizer")),
    compareAndSet: (key: string): Promise<boolean> =>
      key === "open" ? Promise.resolve(false) : Promise.reject(new UnexpectedResponse(Number(key), "Consul")),
  };
  expect(await findUnwritableConsulKeys(kv, ["open", "403"])).toEqual(["403"]);
  await expect(findUnwritableConsulKeys(kv, ["500"])).rejects.toThrow("500");
});
