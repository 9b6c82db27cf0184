/**
 * The cutover switches: Consul keys that select whether the legacy host or Nomad runs the worker, which of them
 * receives traffic, and whether the app's web pages for gold and crypto trading are accessible.
 */
import { DataConsulKeys } from "@cdktf/provider-consul/lib/data-consul-keys";
import { Keys } from "@cdktf/provider-consul/lib/keys";
import { Construct } from "constructs";
import { kvPaths } from "../../contracts/kv";

/**
 * Initial values of the Consul keys that control the cutover: the legacy host runs the worker and receives the traffic,
 * and the gateway blocks the app's web pages for gold and crypto trading.
 */
const INITIAL_VALUES = { workerOwner: "legacy", traffic: "legacy", sections: "closed" } as const;

/**
 * Creates the cutover's Consul keys and then ignores their values. They are changed at run time with check-and-set, so
 * an apply never undoes a rollback. A key that already exists (for example after the state was lost) keeps its value.
 */
export class CutoverSwitches extends Construct {
  /** The resource that creates the keys, for use in `dependsOn`. */
  readonly keys: Keys;

  constructor(scope: Construct, id: string, props: { readonly namespace: string; readonly protect: boolean }) {
    super(scope, id);
    const paths = kvPaths(props.namespace);
    const names = Object.keys(INITIAL_VALUES) as (keyof typeof INITIAL_VALUES)[];
    const present = new DataConsulKeys(this, "present", {
      key: names.map((name) => ({ name, path: paths[name], default: INITIAL_VALUES[name] })),
    });
    this.keys = new Keys(this, "keys", {
      key: names.map((name) => ({ path: paths[name], value: `\${${present.fqn}.var["${name}"]}`, delete: true })),
      lifecycle: { ignoreChanges: ["key"], preventDestroy: props.protect },
    });
  }
}
