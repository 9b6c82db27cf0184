/** Golden review comments for twenty-odd typical changes, and the parts of each that must be flagged red. */
import type { ImageLock } from "../../../contracts/images";
import { parseEnvironment } from "../../../environments/parse";
import { production } from "../../../environments/example";
import type { EnvironmentInput } from "../../../environments/schema";
import { describePlan } from "../../../scripts/deploy/diff/describe";
import { readPlan } from "../../../scripts/deploy/diff/plan";
import {
  listDestructiveChanges,
  formatDiffComment,
  formatDiffText,
  diffExitCode,
  type EnvironmentDiff,
  type StackPlanOutcome,
} from "../../../scripts/deploy/diff/report";
import { STACK_IDS } from "../../../synth";
import { pinned } from "../../jobs/support/example-environment";
import { synthesizeStacks, type StackId, type TerraformJson } from "../../stacks/support/synthesized";
import { planDouble } from "./support/terraform-double";

type Stacks = Record<StackId, TerraformJson>;

interface Change {
  readonly edit?: (input: EnvironmentInput) => EnvironmentInput;
  readonly images?: (lock: ImageLock) => ImageLock;
  /** A replacement in the synthesized text, which simulates a code change. */
  readonly plant?: readonly [from: string | RegExp, to: string];
  /** Destructive changes that the top of the comment must list. @default none */
  readonly red?: readonly string[];
}

const before = synthesizeStacks(parseEnvironment("production", production), pinned);

function stacksAfter({ edit = (input) => input, images = (lock) => lock, plant }: Change): Stacks {
  const after = synthesizeStacks(parseEnvironment("production", edit(production)), images(pinned));
  if (!plant) return after;
  const text = JSON.stringify(Object.fromEntries(STACK_IDS.map((id) => [id, after[id]])));
  const planted = text.replaceAll(plant[0], plant[1]);
  if (planted === text) throw new Error(`nothing was planted: ${String(plant[0])} is not there`);
  return JSON.parse(planted) as Stacks;
}

function diffOf(change: Change): EnvironmentDiff {
  const after = stacksAfter(change);
  const stacks = STACK_IDS.map((stack): StackPlanOutcome => {
    const plan = planDouble(before[stack], after[stack]);
    return {
      outcome: "planned",
      ...(plan === undefined
        ? { stack, changes: [], outputs: [] }
        : describePlan(readPlan(stack, plan), pathsOf(after[stack], before[stack]))),
    };
  });
  return { environment: "production", stacks, guardrails: { held: 30 } };
}

function pathsOf(...stacks: readonly TerraformJson[]): Map<string, string> {
  return new Map(
    stacks.flatMap(({ resource = {} }) =>
      Object.entries(resource).flatMap(([type, blocks]) =>
        Object.entries(blocks).map(
          ([name, block]) =>
            [`${type}.${name}`, (block["//"] as { metadata: { path: string } }).metadata.path] as const,
        ),
      ),
    ),
  );
}

const OTHER = `sha256:${"c".repeat(64)}`;
const markets =
  (of: Partial<EnvironmentInput["markets"]>) =>
  (input: EnvironmentInput): EnvironmentInput => ({ ...input, markets: { ...input.markets, ...of } });
const resources =
  (of: Partial<EnvironmentInput["resources"]>) =>
  (input: EnvironmentInput): EnvironmentInput => ({ ...input, resources: { ...input.resources, ...of } });

const CHANGES: Readonly<Record<string, Change>> = {
  "a pair more": {
    edit: markets({ crypto: [...production.markets.crypto, "DOGE-USDT"] }),
  },
  "a pair less": {
    edit: markets({ gold: ["Gold-USDT", "XAUTUSDT"] }),
  },
  "one pair for another": {
    edit: markets({ crypto: [...production.markets.crypto.filter((pair) => pair !== "XRP-USDT"), "TON-USDT"] }),
  },
  "a third copy of the api": {
    edit: (input) => ({ ...input, replicas: { ...input.replicas, api: 3 } }),
  },
  "more memory for the api": {
    edit: resources({ api: { ...production.resources.api, memory: "2GiB", memoryMax: "3GiB" } }),
  },
  "less CPU for the frontend": {
    edit: resources({ frontend: { cpuMhz: 300, memory: "1GiB" } }),
  },
  "more memory for the worker": {
    edit: resources({ worker: { ...production.resources.worker, memory: "1536MiB" } }),
  },
  "a new backend image": {
    images: (lock) => ({ ...lock, backend: { digest: OTHER, source: "abc" } }),
  },
  "an image that is no longer pinned": {
    images: (lock) => ({ ...lock, haproxy: { digest: null, source: null } }),
  },
  "an image from another registry": {
    edit: (input) => ({ ...input, images: { ...input.images, convex: "registry.example.com/mirror/convex-backend" } }),
  },
  "a setting of the api": {
    edit: (input) => ({
      ...input,
      tuning: { ...input.tuning, api: { ...input.tuning.api, OPS_READ_TIMEOUT_MS: "8000" } },
    }),
  },
  "a secret that the api reads besides": {
    plant: [
      /(API_TOKEN=\{\{ \.Data\.data\.API_TOKEN \| toJSON \}\}\\\\n)(?=\{\{ end \}\})/g,
      "$1ADMIN_TOKEN={{ .Data.data.ADMIN_TOKEN | toJSON }}\\\\n",
    ],
  },
  "secrets at another mount": {
    edit: (input) => ({ ...input, vault: { ...input.vault!, kvMount: "kv" } }),
    red: ["vault_mount"],
  },
  "a longer stop of Postgres": {
    edit: (input) => ({ ...input, dataPlane: { ...input.dataPlane, killTimeout: "90s" } }),
  },
  "more connections to Postgres": {
    edit: (input) => ({
      ...input,
      dataPlane: { ...input.dataPlane, postgres: { ...input.dataPlane.postgres, maxConnections: 120 } },
    }),
  },
  "the data plane on the other node": {
    edit: (input) => ({ ...input, dataPlane: { ...input.dataPlane, node: "server-2" } }),
    red: ["gvfx-backup-rehearsal", "gvfx-backup-stream", "gvfx-objectstore", "gvfx-postgres"],
  },
  "another volume for Postgres": {
    plant: ['\\"Source\\":\\"gvfx-postgres\\"', '\\"Source\\":\\"gvfx-postgres-2\\"'],
    red: ["gvfx-postgres"],
  },
  "the witness in another region": {
    edit: (input) => ({ ...input, vultr: { ...input.vultr, region: "ams" } }),
    red: ["vultr_instance"],
  },
  "the worker's job under another name": {
    plant: ["gvfx-worker", "gvfx-trader"],
    red: ["gvfx-worker"],
  },
  "the worker in another namespace": {
    plant: [/(\\"ID\\":\\"gvfx-worker\\".*?\\"Namespace\\":\\")gvfx(?=\\")/g, "$1other"],
    red: ["gvfx-worker"],
  },
  "the api on another port of the tailnet": {
    edit: (input) => ({ ...input, ports: { ...input.ports, api: 8788 } }),
  },
  "a lease that gives up a request sooner": {
    edit: (input) => ({ ...input, lease: { ...input.lease, requestTimeout: "2s" } }),
  },
  "backups more often": {
    edit: (input) => ({
      ...input,
      dataPlane: { ...input.dataPlane, backup: { ...input.dataPlane.backup, interval: "5m", keepLast: 288 } },
    }),
  },
  "the guardian may act": {
    edit: (input) => ({ ...input, cutover: { ...input.cutover, guardianMode: "act" } }),
  },
  "certificates renewed later": {
    edit: (input) => ({ ...input, nomad: { ...input.nomad, certificateRenewal: "30d" } }),
  },
  nothing: {},
};

describe.each(Object.entries(CHANGES))("%s", (name, change) => {
  const diff = diffOf(change);
  const comment = formatDiffComment(diff, { revision: "1a2b3c4" });

  test("the diff's pull request comment matches the snapshot", () => {
    expect(comment).toMatchSnapshot();
  });

  test("the diff exits with 2 if anything changed, and otherwise with 0", () =>
    expect(diffExitCode(diff)).toBe(name === "nothing" ? 0 : 2));

  test("the diff flags exactly the destructive changes, in red at the top of its output", () => {
    const dangers = listDestructiveChanges(diff);
    expect(dangers).toEqual((change.red ?? []).map((what) => expect.stringContaining(what)));
    const text = formatDiffText(diff);
    if (dangers.length > 0) {
      expect(comment.split("\n").slice(0, 5).join("\n")).toMatch(/CAUTION[\s\S]*🔴/);
      expect(text.split("\n")[1]).toMatch(/^ {2}!! /);
    } else expect(comment + text).not.toMatch(/🔴|CAUTION|!!/);
  });
});
