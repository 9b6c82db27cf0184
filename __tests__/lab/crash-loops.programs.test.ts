import { requireNoCrashLoopingContainer } from "../../lab/commands/crash-loops";
import { run } from "../../scripts/systems/run";
import { waitUntil } from "../support/wait";
import { describeWithEngine } from "./frontend/support/double-container";

describeWithEngine("a container that crashes in a loop", ["registry:3"], () => {
  const name = `gvfx-crash-test-${process.pid}`;
  afterAll(() => run("docker", ["rm", "--force", "--volumes", name]));

  test("makes the crash-loop check fail with an error that has the container's name and its log output", async () => {
    await expect(requireNoCrashLoopingContainer(name)).resolves.toBeUndefined();
    const options = ["--detach", "--name", name, "--network=none", "--restart=always", "--entrypoint=sh"];
    await run("docker", ["run", ...options, "registry:3", "-c", "echo bad setting >&2; exit 1"]);
    let message = "";
    const check = () =>
      requireNoCrashLoopingContainer(name).then(
        () => false,
        (error: Error) => Boolean((message = error.message)),
      );
    await waitUntil(check, "it restarts", { ms: 60_000, everyMs: 500 });
    expect(message).toContain(`${name} keeps crashing:\n  bad setting`);
  });
});
