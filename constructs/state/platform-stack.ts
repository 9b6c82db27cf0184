/** Base class of the platform's stacks. To speed up synth, it restricts where cross-stack references may appear. */
import {
  DefaultTokenResolver,
  StringConcat,
  TerraformElement,
  TerraformLocal,
  TerraformOutput,
  type TerraformOutputConfig,
  TerraformProvider,
  TerraformStack,
  Tokenization,
} from "cdktf";
import type { IConstruct } from "constructs";
import { withFastTokenResolution } from "./token-resolution";

/**
 * A Terraform local that imports a value from another stack. Only providers may refer to another stack directly;
 * everything else must use this local's `expression`.
 */
export class CrossStackLocal extends TerraformLocal {}

/**
 * A stack that searches only its providers, `CrossStackLocal` locals and the operator's additions for cross-stack
 * references. By default, cdktf resolves every element an extra time to find them, which takes a quarter of synth time.
 * Providers are searched because they receive the CA certificate from another stack. `danglingReferences` fails the
 * synth if a reference occurs anywhere else.
 */
export abstract class PlatformStack extends TerraformStack {
  private declared: ReadonlySet<IConstruct> | undefined;

  /** Marks the platform's part of the stack as complete. Later elements are the operator's. */
  markDeclared(): void {
    this.declared = new Set(this.node.findAll());
  }

  override prepareStack(): void {
    this.ensureBackendExists();
    const resolver = new DefaultTokenResolver(new StringConcat());
    for (const element of this.node.findAll()) {
      const isAdded = this.declared?.has(element) === false && TerraformElement.isTerraformElement(element);
      if (isAdded || TerraformProvider.isTerraformProvider(element) || element instanceof CrossStackLocal)
        Tokenization.resolve(element.toTerraform(), { scope: this, resolver, preparing: true });
    }
  }

  override toTerraform(): ReturnType<TerraformStack["toTerraform"]> {
    return withFastTokenResolution(() => super.toTerraform());
  }

  /** Declares an output whose Terraform name is exactly `name`. */
  protected addOutput(name: string, config: TerraformOutputConfig): TerraformOutput {
    const output = new TerraformOutput(this, name, config);
    output.overrideLogicalId(name);
    return output;
  }

  protected addTokenOutput(name: string, value: string, description: string): TerraformOutput {
    return this.addOutput(name, { value, sensitive: true, description });
  }
}

interface StackDeclarations {
  readonly resource?: Readonly<Record<string, object>>;
  readonly data?: Readonly<Record<string, object>>;
}

/** Returns the addresses of the resources and data sources in a synthesized stack. */
function declaredAddresses(text: string): string[] {
  const { resource = {}, data = {} } = JSON.parse(text) as StackDeclarations;
  const of = (prefix: string, types: Readonly<Record<string, object>>) =>
    Object.entries(types).flatMap(([type, names]) => Object.keys(names).map((name) => `${prefix}${type}.${name}`));
  return [...of("", resource), ...of("data.", data)];
}

/**
 * Returns an error message for each reference to a resource or data source that only another stack declares.
 * @param stacks each stack's ID and synthesized JSON
 */
export function danglingReferences(stacks: readonly (readonly [id: string, text: string])[]): string[] {
  const declared = stacks.map(([id, text]) => [id, new Set(declaredAddresses(text))] as const);
  return stacks.flatMap(([id, text]) => {
    const own = declared.find(([other]) => other === id)![1];
    // For speed, collect every `.name.` segment in one pass, and search the text only for the addresses whose resource
    // name is among them.
    const segments = new Set(text.match(/\.[^.\s"]+(?=\.)/g));
    const mentions = (address: string) =>
      segments.has(address.slice(address.lastIndexOf("."))) && text.includes(`${address}.`);
    return declared.flatMap(([other, names]) =>
      other === id
        ? []
        : [...names]
            .filter((address) => !own.has(address) && mentions(address))
            .map(
              (address) =>
                `[cross-stack] ${id}: refers to ${address} of ${other}: ` +
                `cross-stack references are detected only in providers and CrossStackLocal, so this one would not resolve; ` +
                `pass it through one of them (constructs/state/platform-stack.ts)`,
            ),
    );
  });
}
