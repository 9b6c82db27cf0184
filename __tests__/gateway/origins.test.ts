import { allowedOrigins } from "../../constructs/gateway/origins";
import { gatewaySchema } from "../../environments/schema/gateway";
import { environment } from "../jobs/support/example-environment";

test("the origins allowed to write are the dashboard's Consul names and every name and address of each app node", () => {
  const nodeNames = (node: string, address: string) => [
    `${node}.example-tailnet.ts.net`,
    node,
    address,
    `${node}.node.consul`,
    `${node}.node.dc1.consul`,
  ];
  const hosts = [
    "gvfx-frontend.service.consul",
    "gvfx-frontend.service.dc1.consul",
    ...nodeNames("server-1", "100.64.0.11"),
    ...nodeNames("server-2", "100.64.0.12"),
  ];
  expect(allowedOrigins(environment)).toEqual(hosts.map((host) => `http://${host}:3000`));
});

test("gateway.allowedOrigins are normalized to the form that a browser sends", () => {
  const gateway = gatewaySchema.parse({
    allowedOrigins: ["HTTPS://Trading.Example.com:443/", "http://[fd7a::1]:3000"],
  });
  expect(allowedOrigins({ ...environment, gateway }).slice(-2)).toEqual([
    "https://trading.example.com",
    "http://[fd7a::1]:3000",
  ]);
});

test.each([
  "*",
  "null",
  "trading.example.com",
  "https://*.example.com",
  "https://a.test/gold",
  "http://a b",
  "http://a:99999",
])("%s is refused as an entry of gateway.allowedOrigins", (origin) =>
  expect(gatewaySchema.safeParse({ allowedOrigins: [origin] }).success).toBe(false),
);
