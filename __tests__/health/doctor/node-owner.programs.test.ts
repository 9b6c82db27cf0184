/** Doctor's verdict on a node's owner record, read by the real probe through a double of ssh. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { checkNodeOwner } from "../../../scripts/health/doctor/checks/node-ownership";
import { buildProbePlan, listNodesToProbe } from "../../../scripts/health/doctor/probe/plan";
import { probeNode } from "../../../scripts/health/doctor/probe/probe";
import { makeCertificates } from "./doubles/certificates";
import { doubledEnvironment } from "./doubles/environment";
import { FakeNetwork, fakeNodeState } from "./doubles/node";

const files = mkdtempSync(join(tmpdir(), "gvfx-owner-"));
const network = new FakeNetwork();
afterAll(() => {
  network.remove();
  rmSync(files, { recursive: true });
});
const [own, other] = [makeCertificates().ca, makeCertificates().ca];

test.each([
  ["no owner", "", own, undefined],
  ["this environment", `environment=live\n${own}`, own, undefined],
  ["this CA and no name", own, own, undefined],
  ["another environment", `environment=eu\n${other}`, own, /"eu".*release it, on the node: sudo /],
  ["this name and another CA", `environment=live\n${other}`, own, /another CA.*release it/],
  ["this name, in a checkout without a state", `environment=live\n${other}`, undefined, /another CA.*release it/],
  ["another name and this CA", `environment=eu\n${own}`, own, /renamed "eu"/],
])("a node whose record has %s", async (_, record, ca, failure) => {
  const state = mkdtempSync(join(files, "case-"));
  const base = doubledEnvironment({ files });
  const caFile = join(state, "ca.pem");
  const env = {
    ...base,
    name: "live",
    nomad: { ...base.nomad, caFile },
    backend: { kind: "local" as const, folder: state },
  };
  if (ca) writeFileSync(caFile, ca);
  writeFileSync(join(state, "owner"), `tv-goldviewfx-platform\n${record}`);
  const [node] = listNodesToProbe(env);
  const plan = buildProbePlan(env, node);
  network.node("server-1", fakeNodeState(1));
  const facts = await probeNode(
    node,
    { ...plan, endpoints: [], recursors: [], syncPaths: [], ownership: { ...plan.ownership, state } },
    { variables: { PATH: network.path } },
  );
  const outcome = checkNodeOwner(env, facts);
  expect(outcome?.verdict).toBe(failure && "fail");
  if (failure) expect(JSON.stringify(outcome).replaceAll("\\", "")).toMatch(failure);
});
