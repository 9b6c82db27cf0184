/**
 * Shell fragments that refuse to start on an empty volume, which usually means the wrong disk, unless a permit file
 * allows initializing the volume.
 */
import { VOLUME_INIT_PERMIT_FILE } from "../../contracts/volumes";
import { sh, shellCode, type ShellValue } from "../../contracts/shell";
import { loadShellScript } from "../shell-script";

/**
 * Shell condition that the permit file (VOLUME_INIT_PERMIT_FILE), which allows initializing an empty volume, exists and has
 * not expired. It expires so that an unused permit cannot initialize a volume months later. An expired permit is not
 * deleted, so a resumed deploy can see that the volume was never initialized.
 */
const VALID_PERMIT_CONDITION = `[ -s "$permit" ] && [ "$(cat "$permit")" -gt "$(date +%s)" ]`;

function refusalCommands(program: string, volume: ShellValue): string {
  return sh`echo "${program}: the volume at ${volume} is empty, and this is not the first boot: the disk is not mounted, or the job runs on the wrong node." >&2
  echo "${program}: mount the disk on the data node, or restore a backup. For a first boot run gvfx deploy; \
with cdktf alone, set dataPlane.initializeEmptyVolumes = true for one deploy." >&2
  exit 78`;
}

/**
 * Shell fragment that refuses to start Postgres on an empty volume, or runs initdb atomically if a first boot is
 * permitted. Requires bash and root.
 */
export const POSTGRES_VOLUME_GUARD = loadShellScript("constructs/jobs/postgres/first-boot.sh", {
  VOLUME_INIT_PERMIT_FILE,
  PERMITTED: shellCode(VALID_PERMIT_CONDITION),
  REFUSE_TO_START: shellCode(refusalCommands("postgres", shellCode("$PGDATA"))),
}).trimEnd();

/**
 * POSIX sh fragment that refuses to start MinIO on an empty volume, unless a first boot is permitted. MinIO formats a
 * volume whose .minio.sys is empty, and resumes an interrupted format.
 */
export const OBJECTSTORE_VOLUME_GUARD = `permit=/data/${VOLUME_INIT_PERMIT_FILE}
if ${VALID_PERMIT_CONDITION}; then mkdir -p /data/.minio.sys; fi
if [ ! -d /data/.minio.sys ] && [ "$GVFX_INITIALIZE" != yes ]; then
  ${refusalCommands("minio", "/data")}
fi
rm -f "$permit"`;
