/**
 * Terraform's built-in `terraform_data` resource. cdktf's own class runs `terraform version` for each instance during
 * validation, which would make synth slower and require Terraform. The version that it checks for, 1.4, is older than
 * these stacks' minimum anyway.
 */
import { TerraformResource, type TerraformMetaArguments } from "cdktf";
import type { Construct } from "constructs";

export interface TerraformDataConfig extends TerraformMetaArguments {
  /** Value that is stored in the state and exposed as the `output` attribute. */
  readonly input?: Readonly<Record<string, unknown>>;
  /** Values that replace the resource when they change. */
  readonly triggersReplace?: Readonly<Record<string, unknown>>;
}

export class TerraformData extends TerraformResource {
  static readonly tfResourceType = "terraform_data";

  constructor(
    scope: Construct,
    id: string,
    private readonly config: TerraformDataConfig = {},
  ) {
    super(scope, id, {
      ...config,
      terraformResourceType: TerraformData.tfResourceType,
      terraformGeneratorMetadata: { providerName: "terraform" },
    });
  }

  /** The resource's ID as a token. It is known at plan time unless the resource is being replaced. */
  get id(): string {
    return this.getStringAttribute("id");
  }

  protected override synthesizeAttributes(): Record<string, unknown> {
    return { input: this.config.input, triggers_replace: this.config.triggersReplace };
  }
}
