/** Types for the facts that the probe collects from a node, which the checks evaluate. */
import type { X509Certificate } from "node:crypto";
import type { ClockOffset } from "../../../systems/http";
import type { BaseChain } from "../firewall/rules";
import type { DockerConfig, CredentialHelperState } from "./docker-config";

export interface ListeningSocket {
  readonly protocol: "tcp" | "udp";
  /** The listening address, or `*` for all IPv4 addresses. */
  readonly address: string;
  readonly port: number;
  /** Name of the listening program; undefined if it could not be determined. */
  readonly program: string | undefined;
  readonly pid?: number;
}

export type FileFacts =
  | { readonly state: "absent" }
  | { readonly state: "hidden" }
  | {
      readonly state: "present";
      /** The file's Unix permission bits. */
      readonly mode: number;
      readonly owner: string;
      readonly isFolder: boolean;
      readonly size: number;
    };

export interface DiskFacts {
  readonly path: string;
  /** The path that was measured: the requested one, or its nearest existing ancestor if it does not exist. */
  readonly existing: string;
  /** Identifies the filesystem, as "<device> on <mount point>". */
  readonly filesystem: string;
  readonly freeBytes: number;
  readonly usedBytes: number;
  /** Fraction of inodes that are free, from 0 to 1; undefined if the filesystem does not report inodes. */
  readonly freeInodes: number | undefined;
}

export type DockerFacts =
  | { readonly state: "absent" }
  | { readonly state: "silent"; readonly complaint: string }
  | {
      readonly state: "answers";
      readonly version: string;
      readonly insecureRegistries: readonly string[];
      /** Whether Docker is installed as a snap package, and therefore confined. */
      readonly isSnap?: boolean;
      /** Whether Docker uses the containerd image store. */
      readonly usesContainerdStore?: boolean;
    };

export interface TailscaleFacts {
  readonly version: string;
  /** Whether Tailscale SSH serves port 22 on the tailnet address. */
  readonly ssh?: boolean;
  /** The node's own Tailscale status; undefined if tailscaled does not respond. */
  readonly self:
    | {
        readonly name: string;
        readonly addresses: readonly string[];
        /** When the node's Tailscale key expires; undefined if it does not. */ readonly keyExpiry: Date | undefined;
        readonly online: boolean;
      }
    | undefined;
}

export interface PortGuardFacts {
  /** The two `installable` states describe a node that has no port guard. */
  readonly state: "in-force" | "not-in-force" | "unknown" | "installable" | "not-installable";
  /** The reason for the state; for "installable", the tool that would write the rules. */
  readonly detail: string;
}

export type ConnectionAttemptResult = "open" | "refused" | "silent" | "unresolved" | "unrouted" | "other";

export interface NodeFacts {
  readonly clock: ClockOffset | undefined;
  readonly system: string;
  readonly architecture: string;
  /** The flags in /proc/cpuinfo; undefined on a node that runs no containers. */
  readonly cpuFlags?: readonly string[];
  /** Total memory; undefined when it could not be read. */
  readonly memoryMib: number | undefined;
  readonly login: string;
  /** Text that the login shell's startup files printed before the probe script ran. */
  readonly startupOutput?: string;
  /** Whether the script ran as root, directly or through sudo. */
  readonly root: boolean;
  /** Whether a time service synchronizes the clock; undefined if unknown. */
  readonly synchronized: boolean | undefined;
  readonly missingTools: readonly string[];
  readonly addresses: readonly string[];
  /** Network interface names by IP address. */
  readonly interfaces: ReadonlyMap<string, string>;
  /** The interface of the default route; undefined if there is none. */
  readonly uplink?: string;
  /** The firewall's base chains; undefined if the rules could not be read. */
  readonly firewall: readonly BaseChain[] | undefined;
  /** Undefined if the login is not root. */
  readonly portGuard?: PortGuardFacts;
  /** Running, or else installed, version by program name; undefined for a program that is not installed. */
  readonly programs: Readonly<Record<string, string | undefined>>;
  readonly docker: DockerFacts | undefined;
  /** Docker's data directory, which holds the images. */
  readonly dockerRoot: string | undefined;
  /** Tailscale's state on the node; undefined if Tailscale is not installed. */
  readonly tailscale: TailscaleFacts | undefined;
  /** Listening sockets; undefined if they could not be listed. */
  readonly listeners: readonly ListeningSocket[] | undefined;
  /** Whether the foundation Terraform stack has been deployed to this node. */
  readonly marked: boolean;
  /**
   * Nomad or Consul agents, units and files that the platform did not install; undefined if they could not be checked.
   */
  readonly foreign: readonly string[] | undefined;
  /** The environment that deployed this node; undefined if there is none, or the login is not root. */
  readonly owner?: {
    /** Releases up to 1.3.0 recorded no name. */
    readonly name: string | undefined;
    readonly cas: readonly X509Certificate[];
    /** The command line that releases the node. */
    readonly release: string;
  };
  readonly files: ReadonlyMap<string, FileFacts>;
  /** Certificates by file path. The list is empty for a file without a certificate. */
  readonly certificates: ReadonlyMap<string, readonly X509Certificate[]>;
  /** Length of the decoded gossip key; undefined when the file could not be read. */
  readonly gossipKeyBytes: number | undefined;
  readonly dockerConfig: DockerConfig | "invalid" | undefined;
  readonly credentialHelpers: ReadonlyMap<string, CredentialHelperState>;
  /** Result of each TCP connection attempt, by `host:port`; undefined if the node lacks bash or timeout. */
  readonly reach: ReadonlyMap<string, ConnectionAttemptResult> | undefined;
  /** Header bytes of each upstream DNS server's response; undefined if the node lacks `bash` or `timeout`. */
  readonly recursors: ReadonlyMap<string, readonly number[]> | undefined;
  /** The node's public address as reported by external services; undefined if none responded or none was queried. */
  readonly publicAddress: string | undefined;
  readonly disks: readonly DiskFacts[];
  /**
   * Durations in seconds of the synchronous test writes, by path. A list is empty if writing was denied. If several
   * paths share a disk, only the first is listed.
   */
  readonly syncs: ReadonlyMap<string, { readonly folder: string; readonly seconds: readonly number[] }>;
}
