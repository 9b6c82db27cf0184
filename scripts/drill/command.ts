/** `gvfx drill`: tests a deployed environment with real connections and real failures. */
import { Command } from "commander";
import type { Environment } from "../../environments/schema";
import { acceptanceDrillCommands } from "./acceptance/command";
import { accessDrillCommand } from "./access/command";

export function drillCommand(environment: () => Environment): Command {
  const drill = new Command("drill").description("inject faults and measure their effects");
  for (const command of [accessDrillCommand(environment), ...acceptanceDrillCommands(environment)])
    drill.addCommand(command);
  return drill;
}
