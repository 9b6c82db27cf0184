/** Reads the Consul token from its file for each request, so that a rotated token takes effect immediately. */
import { readFileSync } from "node:fs";

export class ConsulTokenFile {
  private readonly path: string;
  private readonly secrets: Set<string>;
  /** The last token that was read. It is used while the file is empty or missing, as during a rewrite. */
  private token = "";
  /** Why the last read failed, or undefined if it succeeded. */
  problem: string | undefined;

  /** @param secrets the log's redaction list, to which each token is added */
  constructor(path: string, secrets: Set<string>) {
    this.path = path;
    this.secrets = secrets;
  }

  /** Returns the file's token, or else the last one that was read. Returns undefined if no read has ever succeeded. */
  read(): string | undefined {
    try {
      const token = readFileSync(this.path, "utf8").trim();
      this.problem = token === "" ? `${this.path} is empty` : undefined;
      if (token !== "") this.token = token;
    } catch (error) {
      this.problem = `${this.path} cannot be read (${(error as NodeJS.ErrnoException).code ?? error})`;
    }
    if (this.token === "") return undefined;
    this.secrets.add(this.token);
    return this.token;
  }
}
