/** Follows docs/runbooks/reconcile.md from its own text. */
import { LAB } from "./lab-fixture";
import { commandsIn, Operator, stepsIn } from "./runbook";
import { restoreOperator } from "./runbook-data-node";

const PAGE = "docs/runbooks/reconcile.md";

/** Values of a statement's placeholders, such as TRADE_ID. */
type Figures = Readonly<Record<string, string | number>>;

const sqlIn = (text: string): string => /```sql\n([^`]+)```/.exec(text)![1];

/** Returns the statement to which the page's table leads for a cause. */
function findRepair(operator: Operator, appHas: string, cause: string): string {
  const row = operator
    .section(PAGE, "Action")
    .split("\n")
    .find((line) => line.startsWith(`| ${appHas} |`) && line.includes(cause));
  if (!row) throw new Error(`${PAGE} has no repair for ${appHas} after "${cause}"`);
  const [, first, rest] = /\[(\w)([\w ]+)\]\(#/.exec(row)!;
  return sqlIn(operator.section(PAGE, first.toUpperCase() + rest));
}

export class Reconciliation {
  private constructor(readonly operator: Operator) {}

  static async open(): Promise<Reconciliation> {
    return new Reconciliation(await restoreOperator(LAB));
  }

  private section(title: string): string {
    return this.operator.section(PAGE, title);
  }

  private psql(sql: string): Promise<string> {
    const [, psql] = commandsIn(this.section("Check"));
    return this.operator.run(`${psql} -v ON_ERROR_STOP=1 <<'SQL'\n${sql}SQL`);
  }

  /** @returns the output of `trading status`, and the list of trades */
  async check(): Promise<{ status: string; trades: string }> {
    const text = this.section("Check");
    return { status: await this.operator.run(commandsIn(text)[0]), trades: await this.psql(sqlIn(text)) };
  }

  /** The exit status is 3 while an entry of the last five minutes is unsettled. */
  async halt(): Promise<void> {
    await this.operator.follow(stepsIn(this.section("Action"))[0], { accept: [0, 3] });
  }

  /** Runs the repair for one row of the page's table. @returns the number of rows that it printed */
  async repair(appHas: string, cause: string, figures: Figures): Promise<number> {
    const sql = Object.entries(figures).reduce(
      (text, [name, value]) => text.replaceAll(name, String(value)),
      findRepair(this.operator, appHas, cause),
    );
    return Number(/\((\d+) rows?\)/.exec(await this.psql(sql))![1]);
  }

  async verifyAndResume(): Promise<void> {
    expect(await this.operator.follow(this.section("Verification"))).toMatch(/^Positions equal the exchange's/m);
    await this.operator.follow(stepsIn(this.section("Action"))[2]);
  }

  /** @param dotenv file with the new key, in place of the prompts */
  async replaceKey(dotenv: string): Promise<void> {
    const [rotate] = commandsIn(this.section("A rejected key, address or clock"));
    await this.operator.run(`${rotate} --dotenv ${dotenv}`);
  }
}
