/**
 * What the job gvfx-backup-stream passes to its task `mirror`.
 * @typedef {object} MirrorSettings
 * @property {string} environment
 * @property {string} namespace of Nomad
 * @property {readonly string[]} buckets those to mirror
 * @property {string} objectstore base URL of MinIO
 * @property {string} markerBucket the only bucket that the backup's key may write to
 * @property {string} streamsFolder absolute path of STREAMS_FOLDER (contracts/backup-stream.ts)
 * @property {number} reserveBytes free space that the mirror leaves on the disk
 * @property {number} maxLagMs an older mark pages
 * @property {string} statusVariable Nomad variable with the StreamStatus
 * @property {string} backupJob the periodic job that takes base backups
 * @property {readonly string[]} dataJobs while one of them is down, the mark cannot advance
 * @property {import("../guardian/destination.mjs").DestinationSettings} alerts
 */
export {};
