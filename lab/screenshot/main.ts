/** `npm run screenshot`: writes the manual's picture of the metrics page, from the running lab. */
import { loadEnvironment } from "../../environments/load";
import { listLabMachines, findPublishedPortAddress } from "../systems/machines";
import { replaceFile } from "../../scripts/systems/replace-file";
import { captureDashboard } from "./capture";

const SCREENSHOT_FILE = "docs/images/dashboard.png";

async function writeScreenshot(): Promise<void> {
  const env = loadEnvironment("lab");
  const [address] = listLabMachines(env, env.lab!).flatMap(
    (machine) => findPublishedPortAddress(machine, Number(env.metrics!.port)) ?? [],
  );
  const png = await captureDashboard(`http://${address}`);
  replaceFile(SCREENSHOT_FILE, png);
  console.log(`wrote ${SCREENSHOT_FILE} (${Math.round(png.length / 1000)} KB)`);
}

writeScreenshot().catch((error: Error) => {
  console.error(`screenshot: ${error.message}`);
  process.exitCode = 1;
});
