import {
  findPlaceholders,
  requireNoClusterPlaceholders,
  hasClusterPlaceholders,
} from "../../environments/placeholders";
import { production } from "../../environments/example";
import { lab } from "../../lab/environments/lab";
import { problem } from "../command/support/problem";
import { withRealMachines } from "./support/real-machines";

const paths = (environment: object): string[] => findPlaceholders(environment).map(({ path }) => path);

test("findPlaceholders lists the example values that an operator must replace, but not generic ones such as public image names", () => {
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

test("neither a filled-in environment file nor the lab environment has placeholder values", () => {
  expect(paths(withRealMachines(production))).toEqual([]);
  expect(paths(lab)).toEqual([]);
});

test("a Consul address that equals the example's is not reported as a placeholder once the related example values are replaced", () => {
  const own = withRealMachines(production);
  expect(paths({ ...own, consul: production.consul })).toEqual([]);
  expect(paths({ ...own, consul: production.consul, lease: production.lease })).toEqual(
    expect.arrayContaining(["consul.address", "consul.servers[0]"]),
  );
});

test("placeholder values left in the alerts section do not block commands that contact the cluster", () => {
  const later = { ...withRealMachines(production), alerts: production.alerts };
  expect(paths(later)).toEqual(["alerts.destination", "alerts.deadManUrl"]);
  expect(hasClusterPlaceholders(findPlaceholders(later))).toBe(false);
  expect(requireNoClusterPlaceholders(later, "environments/production.ts")).toBe(later);
});

test("the unedited example environment is refused with an error that lists every value to fill in", () => {
  expect(() => requireNoClusterPlaceholders(production, "environments/production.ts")).toThrow(
    problem("worked-example", { file: "environments/production.ts", paths: paths(production) }),
  );
});
