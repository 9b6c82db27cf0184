/** The part of a generated job's specification that follows from its ID and the environment. */
import type { JobName } from "../../contracts/services";
import type { Environment } from "../../environments/schema";
import type { JobSpec } from "./spec";

/** Returns a job's ID, location and patch. Every job builder starts with it, so that no path renders a job unpatched. */
export function jobIdentity(
  { nomad, patches }: Pick<Environment, "nomad" | "patches">,
  id: JobName,
): Pick<JobSpec, "id" | "region" | "datacenter" | "namespace" | "patch"> {
  const patch = patches?.[id];
  return {
    id,
    region: nomad.region,
    datacenter: nomad.datacenter,
    namespace: nomad.namespace,
    ...(patch && { patch }),
  };
}
