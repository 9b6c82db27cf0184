/** Maps each fault to its systemd units and messages. */
import { type PersistentFault } from "./active-faults";
import { MTU_BLACK_HOLE_MAX_PACKET_BYTES } from "./network";

/**
 * The systemd units to stop for each fault that crashes a service: first the unit to kill, then any that would restart
 * it.
 */
export const SYSTEMD_UNITS_TO_STOP_BY_FAULT = {
  "crash-consul": ["consul"],
  "crash-nomad": ["nomad"],
  "crash-engine": ["docker", "docker.socket"],
} as const;
export const TAILNET_FAULT_MESSAGES = {
  "relay-only": "reaches its peers only through the relay",
  "small-packets": `loses packets of more than ${MTU_BLACK_HOLE_MAX_PACKET_BYTES} bytes`,
  "expire-key": "its tailnet key has expired",
  untag: "its tags are removed, and with them the access that the policy grants",
} as const;
export const isCrashFault = (fault: string): fault is keyof typeof SYSTEMD_UNITS_TO_STOP_BY_FAULT =>
  Object.hasOwn(SYSTEMD_UNITS_TO_STOP_BY_FAULT, fault);
export const HEAL_MESSAGE_BY_FAULT: Readonly<Record<PersistentFault, string>> = {
  stop: "started",
  kill: "started",
  pause: "resumed",
  partition: "back in the network",
  quorum: "reaches the other Nomad servers again",
  slow: "no longer slow",
  "cut-consul": "reaches Consul again",
  "cut-nomad": "reaches Nomad again",
  "crash-consul": "its Consul agent is started",
  "crash-nomad": "its Nomad agent is started",
  "crash-engine": "its Docker daemon is started",
  "relay-only": "reaches its peers directly again",
  "small-packets": "large packets pass again",
  "expire-key": "its key is valid again, and does not expire",
  untag: "has its tags again",
  "task-pause": "its task is resumed",
};
