import { runConformanceChecks } from "../../lab/conformance/run";
import { check, log } from "../e2e/support/sequence";
import { PlatformBackend } from "./support/platform-backend";

const convex = new PlatformBackend();
beforeAll(() => convex.start());
afterAll(() => convex.close());

check("the backend passes every conformance case", 20, async () => {
  const options = { folder: convex.folder, functions: "lab/convex-app", secret: convex.secret, variables: process.env };
  const differences: string[] = [];
  for await (const { what, differs } of runConformanceChecks(convex.access("nomad"), options)) {
    log(`${differs === undefined ? "ok  " : "FAIL"} ${what}`);
    if (differs !== undefined) differences.push(`${what}: ${differs}`);
  }
  expect(differences).toEqual([]);
});
