/** Finds the operator's own jobs that can send orders to the exchange without passing a gateway or the kill switch. */
import { EXCHANGE_CREDENTIAL, serviceJobId } from "./declared-services";
import { declaredJobId } from "./services";

type Blocks = Readonly<Record<string, { readonly secrets?: unknown } | undefined>>;

export interface SectionsWithSecrets {
  readonly services?: Blocks;
  readonly app?: { readonly jobs?: Blocks };
}

/**
 * Returns the job IDs of the `services` and `app.jobs` that list a part of the exchange's key in `secrets`. It accepts
 * sections that failed validation, because a halt goes on despite them.
 */
export function listKeyHolders({ services, app }: SectionsWithSecrets): string[] {
  const listNames = (blocks: Blocks | undefined): string[] =>
    Object.entries(blocks ?? {})
      .filter(([, block]) => EXCHANGE_CREDENTIAL.test(JSON.stringify(block?.secrets ?? [])))
      .map(([name]) => name);
  return [...listNames(services).map(serviceJobId), ...listNames(app?.jobs).map(declaredJobId)];
}
