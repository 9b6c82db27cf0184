/** Stops a job in `app.jobs` from starting a second worker, whether through a package script, a shell or an import. */

interface PluginBuilder {
  onLoad(options: { filter: RegExp }, load: () => never): void;
}
declare const Bun: { plugin(plugin: { name: string; setup(builder: PluginBuilder): void }): void };

export function blockWorkerEntryPoint(): void {
  Bun.plugin({
    name: "refuse-worker",
    setup: (builder) =>
      builder.onLoad({ filter: /\/src\/jobs\/worker\.ts$/ }, () => {
        throw new Error(
          "this job may not start the trading worker, because only one worker may run. Fix: run a script that calls the app's service directly, without importing the worker module",
        );
      }),
  });
}
