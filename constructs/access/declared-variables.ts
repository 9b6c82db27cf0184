/** Grants the platform's Nomad roles the variables that main.ts declares, by their exact paths. */
import { TerraformDataSource, TerraformProvider, TerraformResource, TerraformStack, Token } from "cdktf";
import type { IConstruct } from "constructs";
import type { NomadAclRoleKind } from "../../contracts/identity";
import type { NomadRules, VariableCapability } from "./nomad-rules";

export interface DeclaredVariable {
  readonly namespace: string;
  readonly path: string;
  /** False for a data source, which only reads. */
  readonly isManaged: boolean;
  /** Whether reviewers can see its values anyway: in the code, or in a state that a pull request plans with. */
  readonly isOpen: boolean;
}

interface VariableArguments {
  readonly path?: string;
  readonly namespace?: string;
  readonly items?: unknown;
  readonly lifecycle?: { readonly ignore_changes?: unknown };
}

/** The characters that Nomad allows in a path or a namespace. This excludes globs, and values known only at apply. */
const LITERAL_NAME = /^[\w~/-]+$/;

/** The stacks that a pull request plans. */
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
    Record<"resource" | "data", { readonly nomad_variable: Record<string, VariableArguments> }>
  >;
  const [block] = Object.values((resource ?? data)!.nomad_variable);
  const { path = "", namespace = "default" } = block;
  if (![path, namespace].every((name) => LITERAL_NAME.test(name))) return undefined;
  return { namespace, path, isManaged, isOpen: REVIEWED_STACKS.includes(stack) || hasLiteralValues(block) };
}

function hasLiteralValues({ items, lifecycle }: VariableArguments): boolean {
  const isLiteral = (value: unknown): boolean =>
    typeof value === "string" && !Token.isUnresolved(value) && !value.includes("${");
  return (
    typeof items === "object" &&
    items !== null &&
    !lifecycle?.ignore_changes &&
    Object.entries(items).flat().every(isLiteral)
  );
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

function listNeededCapabilities(role: NomadAclRoleKind, { isManaged, isOpen }: DeclaredVariable): VariableCapability[] {
  if (role === "deployer" || role === "operator") return isManaged ? ["read", "write", "destroy"] : ["read"];
  return role === "reader" && isOpen ? ["read"] : [];
}
