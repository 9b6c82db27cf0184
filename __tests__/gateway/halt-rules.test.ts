/** Which routes the halt's rules admit, by their regular expressions. The program tests send requests to HAProxy. */
import { haltRules, listWriteRoutes } from "../../constructs/gateway/halt";
import { environment } from "../jobs/support/example-environment";

function classify(route: string, service: "api" | "frontend", lab?: object): string {
  const rules = haltRules("map", listWriteRoutes({ ...environment, lab } as typeof environment, service));
  const matches = (acl: string, text: string): boolean =>
    rules.some((rule) => rule.startsWith(`  acl ${acl} `) && new RegExp(rule.split(" -m reg ")[1]).test(text));
  const [opens, allowed] = [matches("opens_position", route), matches("allowed_write", route.replace(" ", ""))];
  return [opens && "opens a position", allowed && "allowed"].filter(Boolean).join(" and ") || "unknown";
}

test.each([
  ["POST /agent/enable", "api", "opens a position"],
  ["POST /api/backend//agents/a/runs/r/decisions/", "frontend", "opens a position"],
  ["POST //trades/7/close/", "api", "allowed"],
  ["POST /api/backend/trades/7/close", "frontend", "allowed"],
  ["POST /api/backend/trades/7/close", "api", "unknown"],
  ["POST /trades/7/close", "frontend", "unknown"],
  ["PUT /trades/7/close", "api", "unknown"],
  ["POST /trades/7/8/close", "api", "unknown"],
  ["POST /lab/echo", "api", "unknown"],
] as const)("the trading halt's rules classify the request %s on the %s port as: %s", (route, service, verdict) =>
  expect(classify(route, service)).toBe(verdict),
);

test("in a lab environment, the trading halt's rules allow the load test route POST /lab/echo", () => {
  expect(classify("POST /lab/echo", "api", {})).toBe("allowed");
});
