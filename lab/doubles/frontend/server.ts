/** Entry point of the frontend double. Like `next start`, it listens on PORT (3000). */
import { handleRequest } from "./app";
import { readFrontendSettings } from "./environment";

const settings = (() => {
  try {
    return readFrontendSettings(process.env);
  } catch (error) {
    console.error(`frontend double: ${error instanceof Error ? error.message : String(error)}`);
    process.exit(1);
  }
})();

const server = Bun.serve({
  port: Number(process.env.PORT ?? "3000"),
  hostname: "0.0.0.0",
  // Disable Bun's 10 s idle timeout, which would close a slow request before the proxy's own 45 s timeout.
  idleTimeout: 0,
  fetch: (request) => handleRequest(request, settings),
});
console.log(
  `frontend double: listening on ${server.port}, /api/backend goes to ${settings.apiBaseUrl ?? "port 8787 of the host that is asked"}`,
);

for (const signal of ["SIGTERM", "SIGINT"] as const) {
  process.once(signal, () => {
    console.log(`frontend double: ${signal}, finishing the calls in flight`);
    void server.stop().then(() => process.exit(0));
  });
}
