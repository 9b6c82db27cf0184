/** Stores the market catalog and each service's tuning as Nomad variables. */
import { Variable } from "@cdktf/provider-nomad/lib/variable";
import { Construct } from "constructs";
import { escapeTemplates } from "../../contracts/escaping";
import { MARKET_VARIABLE, TUNED_SERVICES, tuningVariable } from "../../contracts/variables";
import type { Environment } from "../../environments/schema";
import { marketVariableItems, tuningValues } from "./app-environment";

export class AppVariables extends Construct {
  /** The variable resources, for use in `dependsOn`: a template that reads a missing variable blocks its task. */
  readonly resources: Variable[];

  constructor(scope: Construct, id: string, props: { readonly environment: Environment }) {
    super(scope, id);
    const { environment } = props;
    const namespace = environment.nomad.namespace;
    const market = new Variable(this, "market", {
      namespace,
      path: MARKET_VARIABLE,
      items: marketVariableItems(environment),
    });
    const tuning = TUNED_SERVICES.flatMap((service) => {
      const items = Object.fromEntries(
        Object.entries(tuningValues(environment, service)).map(([key, value]) => [key, escapeTemplates(value)]),
      );
      // Skip a service without tuning: Nomad rejects an empty variable, and no template would read it.
      return Object.keys(items).length === 0
        ? []
        : [new Variable(this, `tuning-${service}`, { namespace, path: tuningVariable(service), items })];
    });
    this.resources = [market, ...tuning];
  }
}
