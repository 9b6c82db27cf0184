/** Entries that the guardian's own program wrote, read back through a double of Nomad. */
import { GUARDIAN_LEDGER_PATH_PREFIX } from "../../../contracts/variables";
import { NomadVariablesClient } from "../../../scripts/systems/nomad/variables";
import { readGuardianLedgerEntries } from "../../../migration/cutover/adapters/guardian-entries";
import { CutoverLedgerWriter } from "../../../runtime/guardian/ledger";
import { NomadDouble } from "./support/nomad-double";

const nomad = new NomadDouble();
let address: string;
beforeAll(async () => {
  address = await nomad.start();
});
afterAll(() => nomad.stop());

test("reading the guardian's ledger returns the entries since a given time plus the newest one before it, and skips invalid entries", async () => {
  let now = Date.UTC(2026, 0, 1, 12);
  const written = new CutoverLedgerWriter(
    { folder: GUARDIAN_LEDGER_PATH_PREFIX, namespace: "gvfx", writer: "8a3f" },
    { address, token: "" },
    { now: () => now, steadyNow: () => now, log: () => undefined },
  );
  for (let n = 0; n < 5; n++) {
    written.append("summary", { verdict: "pass", apiErrorRatio: `pass: round ${n}` });
    now += 5 * 60_000;
  }
  await written.backlog.flush();
  const variables = new NomadVariablesClient({ addresses: [address], namespace: "gvfx", token: "" });
  await variables.create(`${GUARDIAN_LEDGER_PATH_PREFIX}/zzz`, { note: "by hand" });
  const rounds = async (since: string) =>
    (await readGuardianLedgerEntries(variables, new Date(since))).map(({ apiErrorRatio }) => apiErrorRatio);
  expect(await rounds("2026-01-01T12:09:00.000Z")).toEqual([
    "pass: round 1",
    "pass: round 2",
    "pass: round 3",
    "pass: round 4",
  ]);
  expect(await rounds("2026-01-01T00:00:00.000Z")).toEqual([0, 1, 2, 3, 4].map((n) => `pass: round ${n}`));
  expect(await rounds("2026-01-02T00:00:00.000Z")).toEqual(["pass: round 4"]);
});
