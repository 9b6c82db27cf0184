/** Handler of the placeholder functions, which are deployed but never run: the Convex double implements them itself. */
import { mutationGeneric, queryGeneric } from "convex/server";

function throwPlaceholderError(): never {
  throw new Error(
    "this is the lab's stand-in for a function of the app: deploy the app's own (gvfx data move --app-source)",
  );
}

export const placeholderQuery = queryGeneric({ handler: throwPlaceholderError });
export const placeholderMutation = mutationGeneric({ handler: throwPlaceholderError });
