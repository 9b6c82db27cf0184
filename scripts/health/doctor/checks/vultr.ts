/** Checks the Vultr plan, operating system and API key for the VM of the witness (the third Nomad server). */
import type { Environment } from "../../../../environments/schema";
import type { DoctorCheck } from "../check";
import { failedOutcome, inconclusiveOutcome, passedOutcome, type CheckOutcome } from "../../../command/outcome";
import type { DoctorContext } from "../context";
import { checkService } from "../../../systems/service-check";
import { VULTR_API, VULTR_CURL_HINTS } from "../../../systems/vultr";

type VultrEnvironment = Extract<Environment["vultr"], { enabled: true }>;
const VULTR_SERVICE = {
  public: true,
  name: "Vultr's API",
  address: VULTR_API,
  checkCommand: VULTR_CURL_HINTS.regions,
};
const API_KEY_VARIABLE = "VULTR_API_KEY";

export function vultrChecks({ vultr }: Environment): DoctorCheck[] {
  if (!vultr.enabled) return [];
  const check = (
    id: string,
    title: string,
    needs: readonly string[],
    run: (context: DoctorContext) => Promise<CheckOutcome>,
  ): DoctorCheck => ({
    id: `vultr.${id}`,
    target: "Vultr",
    title,
    needs: [VULTR_SERVICE.address, ...needs],
    run: (context) => checkService(VULTR_SERVICE, () => run(context)),
  });
  return [
    check("plan", `plan ${vultr.plan} in ${vultr.region}`, [], ({ vultr: api }) => plan(vultr, api)),
    check("os", "operating system", [], async ({ vultr: api }) =>
      checkVultrOffersOperatingSystem(vultr.os, await api.operatingSystems()),
    ),
    check("key", "API key", [API_KEY_VARIABLE], checkApiKey),
  ];
}

async function plan({ plan, region }: VultrEnvironment, api: DoctorContext["vultr"]): Promise<CheckOutcome> {
  const regions = await api.regions();
  if (!regions.includes(region))
    return failedOutcome(
      `there is no region ${region}`,
      `Correct vultr.region in the environment file (${regions.sort().join(", ")})`,
    );
  const plans = await api.availablePlans(region);
  return plans.includes(plan)
    ? passedOutcome("can be ordered")
    : failedOutcome(
        `${plan} cannot be ordered in ${region} now`,
        `Choose another vultr.plan or vultr.region: ${VULTR_CURL_HINTS.plans(region)}`,
      );
}

/** Checks that Vultr offers exactly one operating system with the configured name, which Terraform looks up. */
export function checkVultrOffersOperatingSystem(wanted: string, offered: readonly string[]): CheckOutcome {
  const found = offered.filter((name) => name === wanted).length;
  if (found === 1) return passedOutcome(wanted);
  const similar = [...new Set(offered.filter((name) => name.split(" ")[0] === wanted.split(" ")[0]))].join(", ");
  return failedOutcome(
    `${found === 0 ? "no operating system" : `${found} operating systems`} with the name "${wanted}"`,
    `Set vultr.os in the environment file to a name that Vultr lists once: ${similar || VULTR_CURL_HINTS.operatingSystems}`,
  );
}

async function checkApiKey({ vultr, credentials }: DoctorContext): Promise<CheckOutcome> {
  if (!credentials.vultrKey)
    return inconclusiveOutcome(
      `not checked: ${API_KEY_VARIABLE} is not set`,
      `export ${API_KEY_VARIABLE}=KEY_OF_THE_PAYING_ACCOUNT`,
    );
  return (await vultr.keyAccepted())
    ? passedOutcome("accepted")
    : failedOutcome(
        "refused: the key is wrong, lacks rights, or is not allowed from this machine's address",
        "In Vultr's console (Account, API): check the key's permissions, and allow this machine's address under Access Control",
      );
}
