import {
  findPlaceholders,
  requireNoClusterPlaceholders,
  hasClusterPlaceholders,
} from "../../environments/placeholders";
import { production } from "../../environments/example";
import { lab } from "../../environments/lab";
import { problem } from "../command/support/problem";
import { withRealMachines } from "./support/real-machines";

const paths = (environment: object): string[] => findPlaceholders(environment).map(({ path }) => path);

test("finds every placeholder for an operator's own value, and no generic value", () => {
  const found = paths(production);
  expect(found).toEqual(
    expect.arrayContaining([
      "versions.nomad.sha256",
      "nodes[0].tailnetName",
      "nodes[0].tailnetAddress",
      "nodes[1].ssh.hostKey",
      "vultr.sshAuthorizedKeys[0]",
      "tailnet.operators[0]",
      "nomad.address",
      "lease.fallback.ca.pem",
      "consul.servers[2]",
      "vault.servers[0]",
      "images.registry.host",
      "dataPlane.backup.s3.repository",
      "alerts.destination",
      "legacy.convexUrl",
      "dataMove.app.repository",
    ]),
  );
  expect(found).not.toContain("consul.recursors[0]");
  expect(found).not.toContain("images.postgres");
});

test("a filled-in file has no placeholders, nor has the lab", () => {
  expect(paths(withRealMachines(production))).toEqual([]);
  expect(paths(lab)).toEqual([]);
});

test("an address that equals the example's by chance counts as the operator's, once the related values are filled in", () => {
  const own = withRealMachines(production);
  expect(paths({ ...own, consul: production.consul })).toEqual([]);
  expect(paths({ ...own, consul: production.consul, lease: production.lease })).toEqual(
    expect.arrayContaining(["consul.address", "consul.servers[0]"]),
  );
});

test("placeholders in other sections block no command that contacts the cluster", () => {
  const later = { ...withRealMachines(production), alerts: production.alerts };
  expect(paths(later)).toEqual(["alerts.destination", "alerts.deadManUrl"]);
  expect(hasClusterPlaceholders(findPlaceholders(later))).toBe(false);
  expect(requireNoClusterPlaceholders(later, "environments/production.ts")).toBe(later);
});

test("an unedited example is refused, with every value to fill in", () => {
  expect(() => requireNoClusterPlaceholders(production, "environments/production.ts")).toThrow(
    problem("worked-example", { file: "environments/production.ts", paths: paths(production) }),
  );
});
