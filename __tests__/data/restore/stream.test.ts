/** The stream between two nodes, with a double of ssh: both nodes are this machine. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { port } from "../../../contracts/units";
import { buildUntarCommand } from "../../../scripts/data/restore/fetch/fetch";
import { streamBetweenNodes } from "../../../scripts/systems/ssh-stream";

const node = (name: string) => ({ name, user: "root", host: "127.0.0.1", port: port(22), hostKey: "ssh-ed25519 AAAA" });
const program = join(__dirname, "doubles", "ssh.sh");
let folder: string;
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "gvfx-stream-"));
});
afterEach(() => rmSync(folder, { recursive: true, force: true }));

const stream = (
  script: string,
  command: string,
  options: { readonly signal?: AbortSignal; readonly onBytes?: (count: number) => void } = {},
) => streamBetweenNodes({ from: node("server-2"), script, to: node("server-1"), command }, { program, ...options });

test("a transfer between nodes delivers and counts every byte, even if the receiving command contains quotes", async () => {
  let reportedBytes = 0;
  const file = join(folder, 'it\'s a "file"');
  const total = await stream("head -c 3000000 /dev/zero; printf 'end'", `cat >'${file.replaceAll("'", `'\\''`)}'`, {
    onBytes: (count) => (reportedBytes += count),
  });
  expect([total, reportedBytes]).toEqual([3_000_003, 3_000_003]);
  expect(readFileSync(file).subarray(-4).toString("latin1")).toBe("\0end");
});

test("a sender that fails after sending all its bytes fails the transfer, because the data may be incomplete", async () => {
  await expect(stream("printf data; echo 'repository is damaged' >&2; exit 3", "cat >/dev/null")).rejects.toThrow(
    "repository is damaged",
  );
});

describe("tar exits at the archive's end marker, while the sender is still running", () => {
  function transfer(afterwards: string) {
    writeFileSync(join(folder, "row"), "restored");
    return stream(`tar -c -f - -C '${folder}' row; sleep 0.5; ${afterwards}`, buildUntarCommand(join(folder, "into")));
  }

  test("the transfer succeeds once the sender does", async () => {
    await transfer("exit 0");
    expect(readFileSync(join(folder, "into", "row"), "utf8")).toBe("restored");
  });

  test("the transfer still fails if the sender's final check fails", async () => {
    await expect(transfer("echo 'the stream was replaced' >&2; exit 1")).rejects.toThrow("the stream was replaced");
  });
});

test("a transfer between nodes stops the sender and reports the receiver's error if the receiver fails", async () => {
  await expect(stream("yes", "echo 'no space left on device' >&2; exit 1")).rejects.toThrow("no space left on device");
});

test("a transfer between nodes reports the receiver's error even if the receiver closes its input before printing it", async () => {
  await expect(stream("yes", "exec <&-; sleep 0.5; echo 'no space left on device' >&2; exit 1")).rejects.toThrow(
    "no space left on device",
  );
});

test("an interrupt stops both the sender and the receiver of a transfer between nodes", async () => {
  const stop = new AbortController();
  setTimeout(() => stop.abort(), 200);
  await expect(stream("yes", "cat >/dev/null", { signal: stop.signal })).rejects.toMatchObject({
    reason: "interrupted",
  });
});

test("a transfer between nodes reports a missing ssh program", async () => {
  await expect(
    streamBetweenNodes(
      { from: node("a"), script: "", to: node("b"), command: "true" },
      { program: join(folder, "none") },
    ),
  ).rejects.toMatchObject({ reason: "no-ssh" });
});
