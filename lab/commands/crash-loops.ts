/** Finds a lab container that Docker keeps restarting. Terraform would report it minutes later, as a lost connection. */
import { containerName } from "../constructs/names";
import { run } from "../../scripts/systems/run";

/** Checks that no lab container is crash-looping. @throws Error with the end of that container's log */
export async function requireNoCrashLoopingContainer(prefix: string = containerName("")): Promise<void> {
  const filters = ["--filter", `name=^${prefix}`, "--filter", "status=restarting"];
  const [name] = (await run("docker", ["ps", ...filters, "--format", "{{.Names}}"])).output.split("\n");
  if (!name) return;
  const lines: string[] = [];
  await run("docker", ["logs", "--tail", "10", name], { onLine: (line) => lines.push(`  ${line}`) });
  throw new Error(
    [
      `the container ${name} keeps crashing:`,
      ...lines,
      `Fix: correct the cause, and repeat the command. Full log: docker logs ${name}`,
    ].join("\n"),
  );
}
