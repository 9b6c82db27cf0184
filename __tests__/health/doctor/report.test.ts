/** Redaction of secrets in doctor's results. */
import { failedOutcome, inconclusiveOutcome, passedOutcome, type CheckOutcome } from "../../../scripts/command/outcome";
import { passWithWarning, type DoctorCheck } from "../../../scripts/health/doctor/check";
import { redactSecrets } from "../../../scripts/health/doctor/report";

const check: DoctorCheck = {
  id: "login",
  target: "registry",
  title: "login",
  needs: [],
  run: async () => passedOutcome(""),
};

test.each<[string, (detail: string, fix: string) => CheckOutcome]>([
  ["pass", passedOutcome],
  ["warning", passWithWarning],
  ["failure", failedOutcome],
  ["inconclusive result", inconclusiveOutcome],
])("secrets are redacted from both the detail and the fix of a check's %s", (_name, createOutcome) => {
  const { outcome } = redactSecrets({ check, outcome: createOutcome("got hunter2", "Revoke hunter2") }, ["hunter2"]);
  expect(outcome).toStrictEqual(createOutcome("got (secret)", "Revoke (secret)"));
});
