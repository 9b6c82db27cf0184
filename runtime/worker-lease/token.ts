/** The Consul token, read anew for each request, so one that was exchanged counts at once. */
import { readFileSync } from "node:fs";

export class TokenFile {
  private readonly path: string;
  private readonly secrets: Set<string>;
  /** The last one that could be read: a file that is just being rewritten is empty or not there. */
  private token = "";
  /** why it could not be read last */
  problem: string | undefined;

  /** @param secrets grows by each token, so no log shows one */
  constructor(path: string, secrets: Set<string>) {
    this.path = path;
    this.secrets = secrets;
  }

  /** @returns undefined when there never was one */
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
