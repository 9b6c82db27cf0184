/** Opening a kit, and restoring its files and secrets. */
import { existsSync, readdirSync, readFileSync, statSync } from "node:fs";
import { resolve } from "node:path";
import { buffer } from "node:stream/consumers";
import { ZipFile } from "yazl";
import { parseEnvironment } from "../../../environments/parse";
import { decryptWithAge, encryptWithAge } from "../../../scripts/keys/kit/age";
import { unzipRecoveryKit, type RecoveryKit } from "../../../scripts/keys/kit/archive";
import { writeRecoveryKit } from "../../../scripts/keys/kit/create";
import { restoreFiles } from "../../../scripts/keys/kit/restore-files";
import { readSecrets, restoreSecrets } from "../../../scripts/keys/kit/secrets";
import { problem } from "../../command/support/problem";
import { expectTranscript } from "../../command/support/transcript";
import { colocated } from "../../environments/support/colocated";
import { KeyValueDouble } from "../secrets/support/vault-double";
import { FOUNDATION, gvfxKit, NOW, put, stateText, useEmptyFolder } from "./support/fixture";

const env = parseEnvironment("production", colocated);
const noEnvironment = (): never => {
  throw new Error("there is no environment file");
};
const KIT: RecoveryKit = {
  environment: "production",
  createdAt: NOW.toISOString(),
  files: new Map([
    [FOUNDATION, Buffer.from(stateText(7))],
    ["gvfx.production.ts", Buffer.from("export default {\n};\n")],
  ]),
  secrets: {
    "ops/backup": { BACKUP_KEY: "it's the key", BACKUP_KEY_BEFORE: "second\nfirst" },
    "app/trading": { BINGX_API_KEY: "bingx" },
    "ops/alert": {},
  },
  cutover: { keys: {}, ledger: {} },
};
const OPEN = ["../kit.age", "--identity", "../key.txt"];
const restore = (...flags: string[]) => gvfxKit(noEnvironment, ["restore", ...OPEN, ...flags]);
let identity: string;

useEmptyFolder();
beforeEach(async () => {
  const age = await import("age-encryption");
  identity = await age.generateIdentity();
  put("../key.txt", `# created: today\n${identity}\n`);
  await writeRecoveryKit("../kit.age", KIT, { recipients: [await age.identityToRecipient(identity)] });
});

describe("restoring files from a recovery kit", () => {
  test("kit restore works in a fresh clone without an environment file, writes files with mode 0600, and changes nothing the second time", async () => {
    put(FOUNDATION, "");
    expectTranscript("kit restore", OPEN, await restore());
    for (const [path, content] of KIT.files)
      expect([readFileSync(path), statSync(path).mode & 0o777]).toEqual([content, 0o600]);
    expect((await restore()).written.match(/^unchanged/gm)).toHaveLength(2);
  });

  test("a Terraform state that is newer than the kit's copy is replaced only with --overwrite", async () => {
    put(FOUNDATION, stateText(9));
    expectTranscript("kit restore", OPEN, await restore(), [], "a newer state is not rolled back");
    expect([readFileSync(FOUNDATION, "utf8"), existsSync("gvfx.production.ts")]).toEqual([stateText(9), false]);

    expect((await restore("--keep-existing")).status).toBe(0);
    expect([readFileSync(FOUNDATION, "utf8"), existsSync("gvfx.production.ts")]).toEqual([stateText(9), true]);

    expect((await restore("--overwrite")).written).toContain("NEWER");
    expect(readFileSync(FOUNDATION, "utf8")).toBe(stateText(7));
    expect(readFileSync(`${FOUNDATION}.before-kit-20261222T030000Z`, "utf8")).toBe(stateText(9));
  });

  test.each([stateText(3), stateText(7, "b"), "{ half a sta"])(
    "an existing state that is older, unrelated or corrupt is not overwritten: %s",
    async (state) => {
      put(FOUNDATION, state);
      expect([(await restore()).status, readFileSync(FOUNDATION, "utf8")]).toEqual([1, state]);
    },
  );

  test("an existing file that differs from the kit's only by a BOM and CRLF line endings is not a conflict", async () => {
    put("gvfx.production.ts", "\uFEFFexport default {\r\n};\r\n");
    expect((await restore()).status).toBe(0);
  });

  test("a file that cannot be written does not stop the others", () => {
    const outside = resolve("../states/foundation.tfstate");
    const kit = {
      ...KIT,
      files: new Map([["blocked/file", Buffer.from("a")], [outside, Buffer.from("b")], ...KIT.files]),
    };
    put("blocked", "a file in place of the folder");
    const run = (): string[] => restoreFiles(kit, "refuse", () => env, NOW);
    expect(run).toThrow(problem("kit-file-not-written", { path: "blocked/file" }));
    expect(run).toThrow(`${outside} was not written`);
    expect(readFileSync(FOUNDATION, "utf8")).toBe(stateText(7));
  });

  test("if the environment now keeps Terraform state in another folder, the output names the restored state file's new path", () => {
    const lines = restoreFiles(KIT, "refuse", () => ({ ...env, backend: { kind: "local", folder: "states" } }), NOW);
    expect(lines).toContainEqual(expect.stringMatching(`${FOUNDATION}.* states/foundation.tfstate`));
  });

  test("a file outside the project folder is restored only if the environment configures that location", () => {
    const path = resolve("../states/foundation.tfstate");
    const kit = { ...KIT, files: new Map([[path, Buffer.from(stateText(1))]]) };
    for (const environment of [noEnvironment, () => env])
      expect(() => restoreFiles(kit, "overwrite", environment, NOW)).toThrow(problem("kit-path-outside", { path }));
    expect(existsSync(path)).toBe(false);
    restoreFiles(kit, "refuse", () => ({ ...env, backend: { kind: "local", folder: "../states" } }), NOW);
    expect(existsSync(path)).toBe(true);
  });
});

describe("bad input", () => {
  const open = (content: Buffer, key = identity) => decryptWithAge("kit", content, async () => ({ identities: [key] }));

  test("a kit that is truncated at any point, or has a flipped bit, cannot be decrypted", async () => {
    const whole = readFileSync("../kit.age");
    for (let length = 0; length < whole.length; length += 23)
      await expect(open(whole.subarray(0, length))).rejects.toMatchObject({
        id: length < 22 ? "kit-not-age" : "kit-damaged",
      });
    whole[whole.length - 40] ^= 1;
    await expect(open(whole)).rejects.toEqual(problem("kit-damaged"));
  });

  test("a kit cannot be decrypted with the wrong age identity, and no file is written", async () => {
    put("../key.txt", await (await import("age-encryption")).generateIdentity());
    expectTranscript("kit restore", OPEN, await restore(), [], "another identity");
    expect(readdirSync(".")).toEqual([]);
  });

  test("the error for a damaged age identity does not print the identity", async () => {
    put("../key.txt", identity.slice(0, -1));
    const { status, errorOutput } = await restore();
    expect([status, errorOutput.toUpperCase().includes(identity.slice(20, 40))]).toEqual([2, false]);
  });

  test.each(["utf8", "utf16le"] as const)(
    "an ASCII-armored kit and its key file are accepted when saved as %s with a BOM and CRLF line endings",
    async (encoding) => {
      const saved = (text: string): Buffer => Buffer.from(`\uFEFF${text.replaceAll("\n", "\r\n")}`, encoding);
      put("../kit.age", saved((await import("age-encryption")).armor.encode(readFileSync("../kit.age"))));
      put("../key.txt", saved(`${identity}\n`));
      expect((await restore()).status).toBe(0);
    },
  );

  test.each(["  \n", "\n    ", "\r", "\n\n"])(
    "an ASCII-armored kit whose lines end with %j can be restored",
    async (ending) => {
      const armored = (await import("age-encryption")).armor.encode(readFileSync("../kit.age"));
      put("../kit.age", armored.replaceAll("\n", ending));
      expect((await restore()).status).toBe(0);
    },
  );

  async function archive(manifest: object): Promise<Buffer> {
    const zip = new ZipFile();
    const whole = { version: 1, environment: "production", createdAt: KIT.createdAt, files: [], ...manifest };
    zip.addBuffer(Buffer.from(JSON.stringify(whole)), "manifest.json");
    zip.end();
    return buffer(zip.outputStream);
  }

  test.each(["../x", "a/../../x", ".git/config", ".GIT/config", "node_modules/x", "a\\b", "a/", "."])(
    "a kit whose manifest lists the unsafe file path %s is refused",
    async (path) =>
      expect(unzipRecoveryKit("kit", await archive({ files: [path] }))).rejects.toEqual(
        problem("kit-invalid", { why: `it names the path ${JSON.stringify(path)}` }),
      ),
  );

  test("a kit is refused if it has a newer format version, lacks a file that its manifest lists, or is not a ZIP archive", async () => {
    for (const content of [await archive({ version: 2 }), await archive({ files: ["x"] }), Buffer.from("a letter")]) {
      const { sealed, key } = await encryptWithAge(content, { recipients: [] });
      const plain = await decryptWithAge("kit", Buffer.from(sealed), async () => key);
      await expect(unzipRecoveryKit("kit", plain)).rejects.toEqual(problem("kit-invalid"));
    }
  });
});

describe("restoring secrets from a recovery kit", () => {
  test("an empty secret store receives every secret path in the kit, including paths without fields, and a second restore writes nothing", async () => {
    const { store, writes } = new KeyValueDouble();
    for (let round = 0; round < 2; round++) await restoreSecrets(env, store, KIT.secrets, "refuse");
    expect([(await readSecrets(env, store)).secrets, writes.length]).toEqual([KIT.secrets, 3]);
  });

  test("a stored secret that differs from the kit's blocks all writes, unless the keep or overwrite mode is chosen", async () => {
    const vault = new KeyValueDouble();
    vault.paths.set("app/trading", { version: 1, fields: { BINGX_API_KEY: "rotated", BINGX_SECRET_KEY: "added" } });
    await expect(restoreSecrets(env, vault.store, KIT.secrets, "refuse")).rejects.toMatchObject({
      options: { problems: ["BINGX_API_KEY"] },
    });
    expect(vault.writes).toEqual([]);
    await restoreSecrets(env, vault.store, KIT.secrets, "keep");
    expect([vault.field("BINGX_API_KEY"), vault.field("BACKUP_KEY")]).toEqual(["rotated", "it's the key"]);
    await restoreSecrets(env, vault.store, KIT.secrets, "overwrite");
    expect([vault.field("BINGX_API_KEY"), vault.field("BINGX_SECRET_KEY")]).toEqual(["bingx", "added"]);
  });

  test("a secret that is no longer declared is named, and the others are restored", async () => {
    const vault = new KeyValueDouble();
    const secrets = { "app/declared/OLD_KEY": { OLD_KEY: "old" }, "app/declared/UNSET": {}, ...KIT.secrets };
    const { undeclared, failures } = await restoreSecrets(env, vault.store, secrets, "refuse");
    expect([undeclared, failures]).toEqual([["OLD_KEY (app/declared/OLD_KEY)"], []]);
    expect([(await readSecrets(env, vault.store)).secrets, vault.writes.length]).toEqual([KIT.secrets, 3]);
  });

  test("a secret whose path has changed is restored to its current path", async () => {
    const vault = new KeyValueDouble();
    const secrets = { "app/declared/OPENAI_API_KEY": { OPENAI_API_KEY: "a" }, "app/worker": { BINGX_API_KEY: "b" } };
    expect(await restoreSecrets(env, vault.store, secrets, "refuse")).toMatchObject({ undeclared: [], failures: [] });
    expect((await readSecrets(env, vault.store)).secrets).toEqual({
      "app/trading": { OPENAI_API_KEY: "a", BINGX_API_KEY: "b" },
      "app/worker": {},
    });
  });

  test.each(["read", "write"])(
    "a secret whose path the secret store fails to %s is reported as failed, and the other secrets are restored",
    async (operation) => {
      const vault = new KeyValueDouble();
      if (operation === "read") vault.unreadable.add("app/trading");
      else vault.racedAt = "app/trading";
      const { lines, failures } = await restoreSecrets(env, vault.store, KIT.secrets, "refuse");
      expect([vault.writes, failures]).toEqual([
        ["ops/backup", "ops/alert"],
        [expect.stringMatching(/^BINGX_API_KEY: /)],
      ]);
      expect(lines.join()).not.toContain("BINGX_API_KEY");
    },
  );

  test("the kit of another environment is refused", async () => {
    const { status, errorOutput } = await gvfxKit(
      () => ({ ...env, name: "staging" }),
      ["restore", ...OPEN, "--secrets"],
    );
    expect([status, errorOutput]).toEqual([1, expect.stringContaining('belongs to "production"')]);
  });

  test("kit keys prints only the keys that a restore needs, and refuses to print them to a terminal", async () => {
    expectTranscript("kit keys", OPEN, await gvfxKit(noEnvironment, ["keys", ...OPEN]));
    const onTerminal = await gvfxKit(noEnvironment, ["keys", ...OPEN], { terminal: true });
    expectTranscript("kit keys", OPEN, onTerminal, [], "not to a terminal");
  });
});
