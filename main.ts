/**
 * The composition root: cdktf and gvfx both deploy what this file declares, for the environment that GVFX_ENV names.
 * `declareStacks` returns the stacks { foundation, dataPlane, app, cutover }. Add your own resources, jobs and stacks
 * after it (docs/guides/extend.md).
 */
import { declareStacks, runApp } from "./index";

runApp((app, environment) => {
  declareStacks(app, environment);
});
