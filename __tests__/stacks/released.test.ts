/**
 * Terraform destroys a resource whose address disappears. The fixture lists what each release synthesized for its
 * production.ts, and 1.3.0 (267237fa) also for example.ts. The releases between 6530c7e and 1.3.0 only added addresses.
 */
import { STACK_IDS } from "../../contracts/stacks";
import { parseEnvironment } from "../../environments/parse";
import { replaceFormerFields } from "../../scripts/keys/kit/migrate-environment";
import first from "../environments/releases/10bdb83.json";
import second from "../environments/releases/6530c7e.json";
import latest from "../environments/releases/267237fa.json";
import released from "./released-addresses.json";
import { synthesizeStacks } from "./support/synthesized";

const upToSecond = [...released["10bdb83"], ...released["added in 6530c7e"]];

test.each([
  ["10bdb83", first[0], released["10bdb83"]],
  ["6530c7e", second[0], upToSecond],
  ["1.3.0", latest[0], released["267237fa without Vault and Vultr"]],
  ["1.3.0, with Vault and Vultr,", latest[1], [...upToSecond, ...released["added up to 267237fa"]]],
])(
  "the environment file of release %s still synthesizes every Terraform resource address that it did in that release",
  (_release, file, addresses) => {
    const stacks = synthesizeStacks(parseEnvironment("production", replaceFormerFields(file)));
    const present = STACK_IDS.flatMap((id) =>
      Object.entries(stacks[id].resource ?? {}).flatMap(([type, resources]) =>
        Object.keys(resources).map((name) => `${id} ${type}.${name}`),
      ),
    );
    expect(addresses.length).toBeGreaterThan(100);
    expect(addresses.filter((address) => !present.includes(address))).toEqual([]);
  },
);
