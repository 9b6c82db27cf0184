/** Entry point of the RL service double, on RL_SERVICE_HOST and RL_SERVICE_PORT. */
import { handleRequest, type RlService } from "./app";
import { readRlServiceSettings } from "./settings";

const settings = (() => {
  try {
    return readRlServiceSettings(process.env);
  } catch (error) {
    console.error(`rl-service double: ${error instanceof Error ? error.message : String(error)}`);
    process.exit(1);
  }
})();

const service: RlService = {
  settings,
  uptimeMs: () => process.uptime() * 1000,
  sleep: (ms) => new Promise((done) => setTimeout(done, ms)),
  responseCounts: new Map(),
};
const server = Bun.serve({
  port: settings.port,
  hostname: settings.host,
  // Disable Bun's 10 s idle timeout: a training request is idle for up to 20 minutes.
  idleTimeout: 0,
  // A long training sends many features. uvicorn has no body size limit, while Bun's default is 128 MiB.
  maxRequestBodySize: 1024 * 1024 * 1024,
  fetch: (request) => handleRequest(request, service),
});
console.log(
  `rl-service double: listening on ${server.hostname}:${server.port}, healthy ${settings.loadMs} ms after its start`,
);

for (const signal of ["SIGTERM", "SIGINT"] as const) {
  process.once(signal, () => {
    // Like uvicorn, let requests in flight finish.
    console.log(`rl-service double: ${signal}, finishing the calls in flight`);
    void server.stop().then(() => process.exit(0));
  });
}
