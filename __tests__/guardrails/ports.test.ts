/** Tests that synth checks the static ports of generated, patched and added jobs. */
import { HclJob } from "../../constructs/nomad/hcl-job";
import { synthesizeWith, whoami } from "./support/extended";

const services = { redis: { image: "redis:8", port: 6379 } };
const waive = (job: string) => ({ rule: "provided-ports", job, reason: "our own grant opens it" });

/** Synthesizes with one added job for each entry of `ports`. */
const synthesize = (sections: object, ports: Record<string, number>) => () =>
  synthesizeWith({ services, ...sections }, (stacks) =>
    Object.entries(ports).map(([id, port]) => {
      const hcl = whoami().replace("{ to = 80 }", `{ static = ${port} }`).replaceAll('"whoami"', `"${id}"`);
      return new HclJob(stacks.app, id, { hcl });
    }),
  );

test("an added job's static port is refused unless it is waived, and a service's is accepted", () => {
  expect(synthesize({}, { one: 8080 })).toThrow(/\[provided-ports] one: .* 8080/);
  expect(synthesize({ waivers: [waive("one")] }, { one: 8080 })).not.toThrow();
});

test("a patch cannot move a service to a port that its block does not grant", () => {
  const patches = { "gvfx-svc-redis": { group: { Networks: { ReservedPorts: { main: { Value: 6380 } } } } } };
  expect(synthesize({ patches }, {})).toThrow(/\[provided-ports] gvfx-svc-redis: .* 6380/);
});

test("a collision with a service, or between two waived jobs, names both", () => {
  const waivers = [waive("one"), waive("two")];
  expect(synthesize({ waivers }, { one: 8080, two: 8080, three: 6379 })).toThrow(
    /\[distinct-ports] one: .* 8080 .* two[^]*\[distinct-ports] three: .* 6379 .* gvfx-svc-redis/,
  );
});
