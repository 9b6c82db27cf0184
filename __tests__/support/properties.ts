/**
 * fast-check with a fixed seed, so that a change does not fail because of a random finding in other code. `npm run
 * test:explore` uses a new seed; fix what it finds, and keep the input as an example.
 *
 * GVFX_PROPERTY_SEED: "random", or the seed of a failure to reproduce (default 20261127).
 */
import fc from "fast-check";

const seed = process.env.GVFX_PROPERTY_SEED ?? "20261127";

if (seed !== "random") fc.configureGlobal({ ...fc.readConfigureGlobal(), seed: Number(seed) });

export default fc;
