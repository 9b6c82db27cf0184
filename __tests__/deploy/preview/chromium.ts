export { CHROMIUM, launchChromium } from "../../../scripts/build/screenshot/chromium";
