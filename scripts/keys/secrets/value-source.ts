/** Reads a secret's value from a file, standard input, another Vault, or a prompt. */
import { resolve } from "node:path";
import password from "@inquirer/password";
import { decodeTextBytes, readText } from "../../../contracts/text-file";
import { readStandardInput } from "../../command/standard-input";
import type { ProcessEnvVariables } from "../../command/io";
import { VaultClient } from "../../systems/vault";
import { ProblemError } from "../../../contracts/problem";
import { prepareSecretValue } from "./stored-value";

export interface SecretValueSourceDependencies {
  readonly readFile?: (path: string) => string;
  /** Reads all of standard input. Uses the file descriptor, because /dev/stdin cannot be opened if it is a socket. */
  readonly readInput?: () => string;
  /** Connects to the Vault named by `--from-vault`, using SOURCE_VAULT_TOKEN. */
  readonly otherVault?: (address: string) => Pick<VaultClient, "readFields">;
  /**
   * Prompts without echo. Undefined in a non-interactive session.
   * @default a terminal prompt, if there is a terminal
   */
  readonly prompt?: ((message: string) => Promise<string>) | undefined;
}

export interface SecretValueSourceFlags {
  readonly file?: string;
  readonly fromVault?: string;
  readonly from?: string;
}

export class SecretValueSource {
  readonly prompt: SecretValueSourceDependencies["prompt"];
  private readonly readFile: (path: string) => string;
  private readonly readInput: () => string;
  private readonly otherVault: (address: string) => Pick<VaultClient, "readFields">;

  constructor(io: SecretValueSourceDependencies, variables: ProcessEnvVariables) {
    this.readFile = io.readFile ?? readInputFile;
    this.readInput = io.readInput ?? (() => decodeTextBytes(readStandardInput()));
    this.otherVault = io.otherVault ?? ((address) => createSourceVaultClient(address, variables, this.readFile));
    this.prompt =
      "prompt" in io
        ? io.prompt
        : process.stdin.isTTY
          ? (message: string) => password({ message, mask: false })
          : undefined;
  }

  /** Reads a file as text. The path "-" means standard input. */
  readText(path: string): string {
    return path === "-" ? this.readInput() : this.readFile(path);
  }

  /**
   * Reads a secret's value from the source that the flags name, or else prompts for it.
   * @throws Error if the value is empty
   */
  async value(field: string, { file, fromVault, from }: SecretValueSourceFlags = {}): Promise<string> {
    if ((fromVault === undefined) !== (from === undefined))
      throw new Error(
        "--from-vault and --from must be used together, for example --from-vault https://vault.example.com --from secret/goldviewfx#BINGX_API_KEY",
      );
    const text =
      file !== undefined
        ? this.readText(file).replace(/\r?\n$/, "")
        : fromVault !== undefined
          ? await this.readFromOtherVault(fromVault, from!, field)
          : await this.promptFor(field);
    if (text.trim() === "") throw new Error(`${field} would be empty; nothing was written`);
    return prepareSecretValue(field, text);
  }

  private async promptFor(field: string): Promise<string> {
    if (!this.prompt)
      throw new Error(
        `there is no terminal to prompt for ${field}; pass it with --file - (standard input), or see --help`,
      );
    return this.prompt(`${field}:`);
  }

  private async readFromOtherVault(address: string, place: string, field: string): Promise<string> {
    const match = /^\/?([^/#]+\/[^#]+)(?:#(.+))?$/.exec(place);
    if (!match)
      throw new Error(
        `"${place}" is not a Vault location; use <mount>/<path>#<field>, for example secret/goldviewfx#${field}`,
      );
    const [, path, name = field] = match;
    const value = (await this.otherVault(address).readFields(path))?.[name];
    if (value === undefined) throw new Error(`${address} has no ${name} in ${path}; nothing was written`);
    return value;
  }
}

const READ_FAILURES: Readonly<Record<string, readonly [what: string, fix: string]>> = {
  ENOENT: ["does not exist", "correct the path"],
  ENOTDIR: ["does not exist", "correct the path"],
  EISDIR: ["is a folder", "name the file in it"],
  EACCES: ["may not be read by this user", "correct its permissions"],
};

function readInputFile(path: string): string {
  try {
    return readText(path);
  } catch (error) {
    const { code = "", message } = error as NodeJS.ErrnoException;
    const [what, fix] = READ_FAILURES[code] ?? [`cannot be read (${code || message})`, "name a readable file"];
    throw new ProblemError(
      "file-unreadable",
      { path, code },
      `${resolve(path)} ${what}, so nothing was done.\nFix: ${fix}`,
    );
  }
}

/** Returns a path for use in messages, showing "-" as "standard input". */
export function formatInputFileName(path: string): string {
  return path === "-" ? "standard input" : path;
}

function createSourceVaultClient(
  address: string,
  variables: ProcessEnvVariables,
  readFile: (path: string) => string,
): VaultClient {
  const [token, ca] = [variables.SOURCE_VAULT_TOKEN?.trim(), variables.SOURCE_VAULT_CACERT?.trim()];
  if (!token)
    throw new Error(`SOURCE_VAULT_TOKEN is not set: it must be a token for ${address} that may read the secret`);
  return new VaultClient(
    address,
    { ca: ca ? readFile(ca) : undefined },
    token,
    variables.SOURCE_VAULT_NAMESPACE?.trim(),
  );
}
