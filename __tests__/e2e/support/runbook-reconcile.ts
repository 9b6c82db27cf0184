/** Follows docs/runbooks/reconcile.md from its own text. */
import { environment, LAB } from "./lab-fixture";
import type { Operator } from "./runbook";
import { restoreOperator } from "./runbook-data-node";
import { readRunbook } from "./runbook-parts";

const PAGE = readRunbook("reconcile", environment);

/** Values of a statement's placeholders, such as TRADE_ID. */
type Figures = Readonly<Record<string, string | number>>;

/** Returns the statement to which the page's table leads for a cause. */
export function findRepair(appHas: string, cause: string): string {
  const repair = PAGE.repairs.find(({ row }) => row.startsWith(`| ${appHas}`) && row.includes(cause));
  if (!repair) throw new Error(`the runbook has no repair for ${appHas} after "${cause}"`);
  return repair.sql;
}

export class Reconciliation {
  private constructor(readonly operator: Operator) {}

  static async open(): Promise<Reconciliation> {
    return new Reconciliation(await restoreOperator(LAB));
  }

  private psql(sql: string): Promise<string> {
    return this.operator.run(`${PAGE.psql} -v ON_ERROR_STOP=1 <<'SQL'\n${sql}SQL`);
  }

  /** @returns the output of `trading status`, and the list of trades */
  async check(): Promise<{ status: string; trades: string }> {
    return { status: await this.operator.run(PAGE.status), trades: await this.psql(PAGE.listTrades) };
  }

  /** The exit status is 3 while an entry of the last five minutes is unsettled. */
  async halt(): Promise<void> {
    await this.operator.follow(PAGE.halt, { accept: [0, 3] });
  }

  /** Runs the repair for one row of the page's table. @returns the number of rows that it printed */
  async repair(appHas: string, cause: string, figures: Figures): Promise<number> {
    const sql = Object.entries(figures).reduce(
      (text, [name, value]) => text.replaceAll(name, String(value)),
      findRepair(appHas, cause),
    );
    return Number(/\((\d+) rows?\)/.exec(await this.psql(sql))![1]);
  }

  async verifyAndResume(): Promise<void> {
    expect(await this.operator.follow(PAGE.verification)).toMatch(/^Positions equal the exchange's/m);
    await this.operator.follow(PAGE.resume);
  }

  /** @param dotenv file with the new key, in place of the prompts */
  async replaceKey(dotenv: string): Promise<void> {
    await this.operator.run(`${PAGE.rotateKey} --dotenv ${dotenv}`);
  }
}
