/** The program's hash, injected by constructs/jobs/runtime-bundle.cjs. Undefined when run from source. */
declare const BUNDLE_VERSION: string | undefined;

/** Hash of the compiled program, shown in its log, status and metrics. */
export const VERSION: string = typeof BUNDLE_VERSION === "undefined" ? "source" : BUNDLE_VERSION;
