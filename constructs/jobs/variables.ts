/** Stores the market catalog and each service's tuning as Nomad variables. */
import { Variable } from "@cdktf/provider-nomad/lib/variable";
import { TerraformOutput } from "cdktf";
import { Construct } from "constructs";
import { escapeTemplates } from "../../contracts/escaping";
import {
  MARKET_CATALOG_VARIABLE_PATH,
  SETTINGS_OUTPUT,
  TUNABLE_SERVICES,
  getTuningVariablePath,
} from "../../contracts/variables";
import type { Environment } from "../../environments/schema";
import { marketVariableItems, getServiceTuningEnv } from "./app-environment";

export class AppVariables extends Construct {
  /** The variable resources, for use in `dependsOn`: a template that reads a missing variable blocks its task. */
  readonly resources: Variable[];

  constructor(scope: Construct, id: string, props: { readonly environment: Environment }) {
    super(scope, id);
    const { environment } = props;
    const namespace = environment.nomad.namespace;
    const market = new Variable(this, "market", {
      namespace,
      path: MARKET_CATALOG_VARIABLE_PATH,
      items: marketVariableItems(environment),
    });
    const tuning = TUNABLE_SERVICES.flatMap((service) => {
      const items = Object.fromEntries(
        Object.entries(getServiceTuningEnv(environment, service)).map(([key, value]) => [key, escapeTemplates(value)]),
      );
      // Skip a service without tuning: Nomad rejects an empty variable, and no template would read it.
      return Object.keys(items).length === 0
        ? []
        : [new Variable(this, `tuning-${service}`, { namespace, path: getTuningVariablePath(service), items })];
    });
    this.resources = [market, ...tuning];
    // The provider marks every item as sensitive, so a plan hides these, although the schema keeps secrets out of them.
    // An output shows them in the plan, and changes no job.
    new TerraformOutput(this, SETTINGS_OUTPUT, {
      value: Object.fromEntries(this.resources.map(({ pathInput, itemsInput }) => [pathInput, itemsInput])),
    }).overrideLogicalId(SETTINGS_OUTPUT);
  }
}
