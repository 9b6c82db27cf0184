/** Grants the platform's Nomad roles the variables that main.ts declares, by their exact paths. */
import { TerraformDataSource, TerraformProvider, TerraformResource, TerraformStack } from "cdktf";
import type { IConstruct } from "constructs";
import type { NomadAclRoleKind } from "../../contracts/identity";
import type { NomadRules, VariableCapability } from "./nomad-rules";

export interface DeclaredVariable {
  readonly stack: string;
  readonly namespace: string;
  readonly path: string;
  /** False for a data source, which only reads. */
  readonly isManaged: boolean;
}

/** The characters that Nomad allows in a path or a namespace. This excludes globs, and values known only at apply. */
const LITERAL_NAME = /^[\w~/-]+$/;

/** The stacks that a pull request plans. Their states, and so their variables' values, are open to reviewers anyway. */
const REVIEWED_STACKS: readonly string[] = ["data-plane", "app"];

/** Lists the variables of every stack that is deployed to the cluster of `foundation` without the management token. */
export function listDeclaredVariables(foundation: TerraformStack): DeclaredVariable[] {
  const [address] = listNomadAddresses(foundation.node.findAll());
  return foundation.node.root.node
    .findAll()
    .filter((node) => TerraformStack.isStack(node) && node !== foundation && node.node.id !== "cutover")
    .flatMap((stack) => {
      const nodes = stack.node.findAll();
      return listNomadAddresses(nodes).every((other) => other === address)
        ? nodes.flatMap((node) => toDeclaredVariable(stack.node.id, node) ?? [])
        : [];
    });
}

function listNomadAddresses(nodes: readonly IConstruct[]): unknown[] {
  return nodes
    .filter((node) => TerraformProvider.isTerraformProvider(node) && node.terraformResourceType === "nomad")
    .map((provider) => (provider as { readonly address?: string }).address);
}

function toDeclaredVariable(stack: string, node: IConstruct): DeclaredVariable | undefined {
  const isManaged = TerraformResource.isTerraformResource(node);
  if (!(isManaged || TerraformDataSource.isTerraformDataSource(node))) return undefined;
  if (node.terraformResourceType !== "nomad_variable") return undefined;
  const { resource, data } = node.toTerraform() as Partial<
    Record<"resource" | "data", { readonly nomad_variable: Record<string, { path?: string; namespace?: string }> }>
  >;
  const [{ path = "", namespace = "default" }] = Object.values((resource ?? data)!.nomad_variable);
  return [path, namespace].every((name) => LITERAL_NAME.test(name)) ? { stack, namespace, path, isManaged } : undefined;
}

/** Returns a role's rules, plus what it needs to deploy or plan the variables. */
export function grantDeclaredVariables(
  rules: NomadRules,
  role: NomadAclRoleKind,
  variables: readonly DeclaredVariable[],
): NomadRules {
  const namespaces = { ...rules.namespace };
  for (const variable of variables) {
    const needed = listNeededCapabilities(role, variable);
    if (needed.length === 0) continue;
    const before = namespaces[variable.namespace];
    const paths = before?.variables?.path ?? {};
    const capabilities = [...new Set([...(paths[variable.path]?.capabilities ?? []), ...needed])];
    namespaces[variable.namespace] = {
      ...before,
      variables: { path: { ...paths, [variable.path]: { capabilities } } },
    };
  }
  return { ...rules, namespace: namespaces };
}

function listNeededCapabilities(role: NomadAclRoleKind, { stack, isManaged }: DeclaredVariable): VariableCapability[] {
  if (role === "deployer" || role === "operator") return isManaged ? ["read", "write", "destroy"] : ["read"];
  return role === "reader" && REVIEWED_STACKS.includes(stack) ? ["read"] : [];
}
