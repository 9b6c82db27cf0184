import { production } from "../../environments/example";
import { parseEnvironment } from "../../environments/parse";
import type { EnvironmentFile } from "../../environments/schema";

const parse = (fields: Partial<EnvironmentFile>) => parseEnvironment("test", { ...production, ...fields });

test("a renamed field can still be set and read under its former name", () => {
  const ca = { pem: (production.lease.fallback as { ca: { pem: string } }).ca.pem };
  const [addresses, urls] = [["198.51.100.7"], ["https://address.invalid"]];
  const env = parse({
    nomad: { authorityFile: "a.pem" },
    egress: { addresses, askedAt: urls },
    lease: { fallback: { enabled: true, authority: ca } },
  });
  expect(env).toMatchObject({
    nomad: { caFile: "a.pem" },
    egress: { addressServices: urls },
    lease: { fallback: { ca } },
  });
  expect(env).toHaveProperty("nomad.authorityFile", "a.pem");
});

test("if a field is set under both its former and its current name, an explicit value overrides one copied by a spread", () => {
  const former = { ...production.nomad, authorityFile: "former.pem" };
  expect(parse({ nomad: former }).nomad.caFile).toBe("former.pem");
  expect(parse({ nomad: { authorityFile: "former.pem", caFile: "current.pem" } }).nomad.caFile).toBe("current.pem");
});
