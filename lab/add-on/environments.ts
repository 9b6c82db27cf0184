/** Registers the environments that GVFX_ENV can name. */
import type { SandboxEnvironments } from "../../environments/load";
import { lab, labLegacyOnServer1, labWithEgress, labWithoutTailnet, labWithoutServer1 } from "../environments/lab";
import { labWithBrowser } from "../environments/lab-browser";
import { labExistingMachines } from "../environments/lab-existing";
import { labWithMarketDataInConvex } from "../environments/lab-market-data";
import { labRebuilt, labWithS3, labWitnessLeft } from "../environments/lab-s3";

export const listed: SandboxEnvironments["listed"] = { lab };

/**
 * Variants of the lab, which can be selected by name but are not listed as environments. All share the lab's name and
 * Terraform state, except "lab-legacy-on-server-1" and "lab-existing-machines", which are separate labs.
 */
export const variants: SandboxEnvironments["variants"] = {
  "lab-without-server-1": labWithoutServer1,
  "lab-legacy-on-server-1": labLegacyOnServer1,
  "lab-without-tailnet": labWithoutTailnet,
  "lab-with-egress": labWithEgress,
  "lab-market-data-in-convex": labWithMarketDataInConvex,
  "lab-with-browser": labWithBrowser,
  "lab-with-s3": labWithS3,
  "lab-rebuilt": labRebuilt,
  "lab-witness-left": labWitnessLeft,
  "lab-existing-machines": labExistingMachines,
};
