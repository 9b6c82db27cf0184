/** The service that removes the platform's unused Docker images from an app node. */
import { Duration } from "../../contracts/units";
import type { Environment } from "../../environments/schema";
import { loadShellScript } from "../shell-script";
import { NODE_BIN_DIR, SYSTEMD_UNIT_DIR } from "./paths";

export const IMAGE_GC_SERVICE = "gvfx-image-gc";
/**
 * How long the image garbage collector observes which images start containers before it removes the others. The period
 * spans two runs of the hourly job gvfx-images, which starts a container from every current image.
 */
const WATCH = Duration.minutes(130);

export function imageGcFiles({ nomad }: Environment): { path: string; content: string; mode: string }[] {
  const program = `${NODE_BIN_DIR}/${IMAGE_GC_SERVICE}`;
  const unit = `[Unit]
Description=Removal of the platform's unused Docker images
After=docker.service
StartLimitIntervalSec=0

[Service]
Type=exec
# Connecting to the socket of a stopped Docker would start it.
ExecStart=/bin/sh -c 'systemctl is-active --quiet docker && exec ${program} /var/lib/${IMAGE_GC_SERVICE} ${nomad.namespace} ${WATCH.seconds}'
Restart=always
RestartSec=10

[Install]
WantedBy=multi-user.target
`;
  return [
    { path: program, content: loadShellScript("constructs/cluster/image-gc.sh"), mode: "0755" },
    { path: `${SYSTEMD_UNIT_DIR}/${IMAGE_GC_SERVICE}.service`, content: unit, mode: "0644" },
  ];
}
