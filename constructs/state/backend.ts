/** Configures a stack's state backend: local files, or one HCP Terraform workspace per stack. */
import {
  DataTerraformRemoteState,
  LocalBackend,
  TerraformBackend,
  type TerraformRemoteState,
  type TerraformStack,
} from "cdktf";
import type { Construct } from "constructs";
import type { Environment } from "../../environments/schema";
import { localStatePath } from "./state-location";

export function configureBackend(stack: TerraformStack, backend: Environment["backend"]): void {
  const id = stack.node.id;
  if (backend.kind === "local") {
    new LocalBackend(stack, { path: localStatePath(backend.folder, id) });
    return;
  }
  new HcpBackend(stack, {
    hostname: backend.hostname,
    organization: backend.organization,
    project: backend.project,
    workspace: `${backend.workspacePrefix}-${id}`,
  });
}

interface HcpBackendProps {
  readonly hostname: string;
  readonly organization: string;
  readonly project: string;
  /**
   * Name of the HCP Terraform workspace. It is never selected by tags, because a dependent stack can read outputs only
   * from a named workspace.
   */
  readonly workspace: string;
}

/**
 * Renders Terraform's `cloud` block. cdktf's own class runs `terraform version` during validation, which would make
 * synth require Terraform only to check a long-obsolete minimum version (1.1).
 */
class HcpBackend extends TerraformBackend {
  constructor(
    scope: Construct,
    private readonly hcp: HcpBackendProps,
  ) {
    super(scope, "backend", "cloud");
  }

  override toTerraform(): unknown {
    const { hostname, organization, project, workspace } = this.hcp;
    return { terraform: { cloud: { hostname, organization, workspaces: { name: workspace, project } } } };
  }

  override toMetadata(): unknown {
    // cdktf-cli reads this field to detect remote runs. Any host other than app.terraform.io is Terraform Enterprise.
    return { ...(super.toMetadata() as object), cloud: this.hcp.hostname === "app.terraform.io" ? "tfc" : "tfe" };
  }

  override getRemoteStateDataSource(scope: Construct, name: string, _fromStack: string): TerraformRemoteState {
    const { hostname, organization, workspace } = this.hcp;
    return new DataTerraformRemoteState(scope, name, { hostname, organization, workspaces: { name: workspace } });
  }
}
