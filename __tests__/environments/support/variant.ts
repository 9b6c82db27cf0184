/** Variants of the lab, for test files that share a process. */
import { loadEnvironment } from "../../../environments/load";
import type { Environment } from "../../../environments/schema";

/** Loads a variant, and then the lab again, because printed commands name the environment that was loaded last. */
export function variantOfLab(name: string): Environment {
  const variant = loadEnvironment(name);
  loadEnvironment("lab");
  return variant;
}
