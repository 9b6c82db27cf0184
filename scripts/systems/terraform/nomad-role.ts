/** Chooses the least privileged Nomad token with which a stack can be planned and deployed. */
import { formatNomadAclRoleName } from "../../../contracts/identity";
import { outputFolder } from "../../../environments/output";
import type { Environment } from "../../../environments/schema";
import { findLocalStateFile } from "./local-states";
import { readStackConfiguration, type TerraformJson } from "./manifest";
import { readStateResources, type StateResource } from "./state-outputs";
import { isOwnStack, isSandboxStack } from "../../../environments/sandbox";

/** The output of the foundation stack that holds a Nomad token. */
export type NomadTokenOutput = "deployer-token" | "management-token";

/** The resource types of Nomad's provider that the deployer's ACL policy covers. */
const DEPLOYER_TYPES: readonly string[] = ["nomad_job", "nomad_variable"];

/** Returns whether a stack has a Nomad provider, and every one of them connects to the environment's cluster. */
export function usesPlatformNomad({ nomad }: Environment, stack: string, terraform: TerraformJson = {}): boolean {
  if (!isOwnStack(stack)) return true;
  const providers = [terraform.provider?.nomad ?? []].flat() as readonly { readonly address?: string }[];
  return providers.length > 0 && providers.every(({ address }) => address === nomad.address);
}

/**
 * Returns the token that a stack's configuration needs. Undefined for foundation, which creates the tokens, and for a
 * stack that could send the token to another cluster.
 */
export function chooseNomadToken(
  env: Environment,
  stack: string,
  terraform: TerraformJson = {},
): NomadTokenOutput | undefined {
  if (isSandboxStack(stack) || stack === "foundation" || !usesPlatformNomad(env, stack, terraform)) return undefined;
  const types = Object.keys({ ...terraform.resource, ...terraform.data });
  return stack === "cutover" || types.some(exceedsDeployer) ? "management-token" : "deployer-token";
}

/**
 * Like {@link chooseNomadToken} for a stack's last synth, but also considers the local states. Terraform must still
 * delete a resource that main.ts has dropped, and foundation may not grant a variable yet, or no longer.
 */
export function chooseNomadTokenForLocalState(env: Environment, stack: string): NomadTokenOutput | undefined {
  const terraform = readStackConfiguration(outputFolder(env.name), stack);
  const token = chooseNomadToken(env, stack, terraform);
  if (token !== "deployer-token" || env.backend.kind !== "local") return token;
  const resources = [...listDeclaredResources(terraform), ...readStateResources(findLocalStateFile(env, stack))];
  const deployer = formatNomadAclRoleName(env.nomad.namespace, "deployer");
  const rules = readStateResources(findLocalStateFile(env, "foundation")).find(
    ({ type, attributes }) => type === "nomad_acl_policy" && attributes.name === deployer,
  )?.attributes.rules_hcl;
  const isRefused = ({ type, attributes }: StateResource): boolean =>
    type === "nomad_variable" ? typeof rules === "string" && !grantsVariable(rules, attributes) : exceedsDeployer(type);
  return resources.some(isRefused) ? "management-token" : token;
}

function exceedsDeployer(type: string): boolean {
  return type.startsWith("nomad_") && !DEPLOYER_TYPES.includes(type);
}

function listDeclaredResources({ resource = {}, data = {} }: TerraformJson = {}): StateResource[] {
  return [resource, data].flatMap(({ nomad_variable: variables = {} }) =>
    Object.values(variables).map((attributes) => ({ type: "nomad_variable", attributes })),
  );
}

/** Returns whether the text of the deployer's policy, which names exact paths, has a rule for a variable. */
export function grantsVariable(rules: string, { namespace, path }: StateResource["attributes"]): boolean {
  return rules
    .split(/^(?=\S+ ")/m)
    .some(
      (block) =>
        block.startsWith(`namespace ${JSON.stringify(namespace || "default")}`) &&
        block.includes(`path ${JSON.stringify(path)}`),
    );
}
