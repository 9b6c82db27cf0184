/** Builds images from a checkout of the real app, to run in the lab instead of the test doubles. */
import { join } from "node:path";
import { serviceUrl } from "../../constructs/jobs/app-environment";
import { containerName } from "../constructs/names";
import { TESTED_TAGS, type ImageRole } from "../../contracts/images";
import { ProblemError } from "../../contracts/problem";
import { readText } from "../../contracts/text-file";
import type { Environment } from "../../environments/schema";
import { LabDockerClient } from "../systems/docker";
import { run } from "../../scripts/systems/run";
import { parseList } from "../../scripts/command/options";
import { listChromiumBuildArguments } from "../../scripts/deploy/images/build";
import type { Lab } from "../environments/schema";

/** Docker tag of the images that are built from a local checkout of the app. */
export const LOCALLY_BUILT_APP_IMAGE_TAG = "app-source";
/** The official Convex backend image. */
const OFFICIAL_CONVEX_IMAGE = `ghcr.io/get-convex/convex-backend:${TESTED_TAGS.convex}`;
const CHECKOUT_IMAGE_BY_ROLE = { backend: "backend", frontend: "frontend", rlService: "rl-service" } as const;

/** A checkout of the app, and which of its images replace the test doubles. */
export interface AppCheckoutSettings {
  readonly checkout: string;
  /** Names of the images to build from the app's checkout. @default backend, frontend and rl-service */
  readonly only?: readonly string[];
  /**
   * Docker image of the real Convex backend, on which to run the Convex functions from the app's checkout.
   * @default a test double of Convex with built-in functions
   */
  readonly convex?: string;
  /** PEM file of the CAs that the image build must trust behind a TLS-intercepting proxy. */
  readonly caFile?: string;
}

/**
 * Reads the app source from GVFX_APP_SOURCE, GVFX_APP_IMAGES ("backend,frontend"), GVFX_LAB_CONVEX ("official", or an
 * image) and NODE_EXTRA_CA_CERTS.
 * @throws Error when an image name is unknown, or the real Convex is selected without a checkout to supply its
 * functions
 */
export function readAppCheckoutSettings(
  variables: Readonly<Record<string, string | undefined>>,
): AppCheckoutSettings | undefined {
  const convex = variables.GVFX_LAB_CONVEX?.trim();
  if (!variables.GVFX_APP_SOURCE) {
    if (convex)
      throw new ProblemError(
        "convex-without-app",
        {},
        "GVFX_LAB_CONVEX selects the real Convex, which needs the app's Convex functions\n" +
          "Nothing was started.\nFix: also name a checkout of the app to take the functions from: GVFX_APP_SOURCE=CHECKOUT",
      );
    return undefined;
  }
  const only = variables.GVFX_APP_IMAGES === undefined ? undefined : parseList(variables.GVFX_APP_IMAGES);
  const known: readonly string[] = Object.values(CHECKOUT_IMAGE_BY_ROLE);
  const unknown = (only ?? []).filter((name) => !known.includes(name));
  if (unknown.length > 0)
    throw new Error(
      `GVFX_APP_IMAGES names ${unknown.join(", ")}, for which the app has no image. Its images: ${known.join(", ")}`,
    );
  return {
    checkout: variables.GVFX_APP_SOURCE,
    ...(only ? { only } : {}),
    ...(convex ? { convex: convex === "official" ? OFFICIAL_CONVEX_IMAGE : convex } : {}),
    ...(variables.NODE_EXTRA_CA_CERTS ? { caFile: variables.NODE_EXTRA_CA_CERTS } : {}),
  };
}

/** Names of the app's images that are built from the checkout. */
export function listImagesBuiltFromCheckout({
  only = Object.values(CHECKOUT_IMAGE_BY_ROLE),
}: AppCheckoutSettings): readonly string[] {
  return only;
}

/**
 * Returns the local image to push for each `ImageRole`, such as the backend. Images built from a checkout of the app
 * replace the lab's defaults.
 */
export function selectLocalImagesToPush(
  lab: Lab,
  source: AppCheckoutSettings | undefined,
): Readonly<Record<ImageRole, string>> {
  if (!source) return lab.sources;
  const built = Object.entries(CHECKOUT_IMAGE_BY_ROLE).filter(([, name]) =>
    listImagesBuiltFromCheckout(source).includes(name),
  );
  return {
    ...lab.sources,
    ...(source.convex ? { convex: source.convex } : {}),
    ...Object.fromEntries(built.map(([role, name]) => [role, `tv-goldviewfx-${name}:${LOCALLY_BUILT_APP_IMAGE_TAG}`])),
  };
}

/**
 * Builds the app's images from the checkout.
 * @throws Error when the folder is not a checkout of the app, or a build fails
 */
export async function buildAppImages(
  env: Environment,
  source: AppCheckoutSettings,
  onLine: (line: string) => void,
): Promise<void> {
  const options = [
    "--source",
    source.checkout,
    "--tag",
    LOCALLY_BUILT_APP_IMAGE_TAG,
    "--only",
    listImagesBuiltFromCheckout(source).join(","),
    "--catalog",
    JSON.stringify({ gold: env.markets.gold, crypto: env.markets.crypto }),
    ...["--api-base-url", serviceUrl(env, "api")],
    // Build with CPU-only PyTorch and system fonts, because the lab has no GPU and may not reach Google Fonts.
    ...["--build-arg", "TORCH=cpu", "--build-arg", "FONTS=system"],
    ...listChromiumBuildArguments(env),
    ...(source.caFile ? ["--ca-file", source.caFile] : []),
  ];
  await run(process.execPath, ["images/build.mjs", ...options], { onLine, log: ".gvfx/lab/logs/app-images.log" });
}

/**
 * Copies the app's real start script to the lab's legacy host, in place of the stub script. If the stub has already
 * been replaced, the file is left alone, so that an operator's edits are kept.
 */
export async function copyAppStartScriptToLegacyHost(
  { legacy }: Environment,
  { checkout }: AppCheckoutSettings,
): Promise<void> {
  const script = "scripts/daemonize-backend.sh";
  const replace = 'text=$(cat); if grep -q "^# Double of" "$0"; then printf "%s\\n" "$text" >"$0"; fi';
  await new LabDockerClient().text(
    ["exec", "--interactive", containerName("legacy"), "sh", "-ec", replace, `${legacy.checkout}/${script}`],
    {
      input: readText(join(checkout, script)).replaceAll("\r\n", "\n"),
    },
  );
}
