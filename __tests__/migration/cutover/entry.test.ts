/** Tests the ledger's hash chain, which reveals removed, changed and inserted entries. */
import fc from "../../support/properties";
import { parseAndVerifyLedgerEntries, hashJson } from "../../../migration/cutover/ledger-entry";
import { problem } from "../../command/support/problem";
import { run, Clients } from "./support/small-cutover";
import { MemoryLedger } from "./support/memory-ledger";

async function texts(): Promise<string[]> {
  const ledger = new MemoryLedger();
  await run(ledger, new Clients());
  return ledger.texts;
}

test("a valid chain of ledger entries is parsed unchanged", async () => {
  const all = await texts();
  expect(parseAndVerifyLedgerEntries(all)).toEqual(all.map((entry) => JSON.parse(entry) as unknown));
  expect(parseAndVerifyLedgerEntries([])).toEqual([]);
});

test("parsing the ledger's hash chain fails with the entry's number when an entry was removed or changed", async () => {
  const all = await texts();
  for (let at = 0; at < all.length - 1; at++)
    expect(() => parseAndVerifyLedgerEntries(all.toSpliced(at, 1))).toThrow(
      problem("ledger-changed", { entry: at + 1, follows: false }),
    );
  const judged = all.findIndex((text) => text.includes('"verdict":"pass"'));
  expect(() => parseAndVerifyLedgerEntries(all.with(judged, all[judged].replace('"pass"', '"fail"')))).toThrow(
    problem("ledger-changed", { entry: judged + 1, follows: true }),
  );
  expect(() =>
    parseAndVerifyLedgerEntries([
      ...all.slice(0, 2),
      all[2].replace(/"parent":"[0-9a-f]+"/, `"parent":"${hashJson("x")}"`),
    ]),
  ).toThrow(problem("ledger-changed", { entry: 3, follows: false }));
  expect(() => parseAndVerifyLedgerEntries(["{}"])).toThrow(problem("unknown-entry", { entry: 1 }));
});

test("hashJson gives the same hash for the same content, whatever the order of the object keys", () => {
  expect(hashJson({ a: 1, b: { c: [1, { d: 2, e: 3 }] } })).toBe(hashJson({ b: { c: [1, { e: 3, d: 2 }] }, a: 1 }));
  fc.assert(
    fc.property(
      fc.dictionary(fc.string(), fc.jsonValue()),
      (value) => hashJson(Object.fromEntries(Object.entries(value).reverse())) === hashJson(value),
    ),
  );
  expect(hashJson({ a: 1 })).not.toBe(hashJson({ a: "1" }));
});
