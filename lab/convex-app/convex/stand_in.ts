/** Handler of the placeholder functions, which are deployed but never run: the Convex double implements them itself. */
import { mutationGeneric, queryGeneric } from "convex/server";

function throwPlaceholderError(): never {
  throw new Error(
    "this Convex function is a lab placeholder and cannot run: deploy the app's real functions (gvfx data move --app-source)",
  );
}

export const placeholderQuery = queryGeneric({ handler: throwPlaceholderError });
export const placeholderMutation = mutationGeneric({ handler: throwPlaceholderError });
