/** Reads the tailnet's devices from the local Tailscale client. Needs no API credentials. */
import { execFile } from "node:child_process";
import { z } from "zod";
import { isTailnetAddress } from "../../../contracts/ip-range";
import { UserError } from "../../command/errors";
import type { ProcessEnvVariables } from "../../command/io";
import { parseJson } from "../../command/json";

/** Candidate paths of the Tailscale CLI. The macOS app does not put it on PATH. */
const TAILSCALE_CLI_PATHS = ["tailscale", "/Applications/Tailscale.app/Contents/MacOS/Tailscale"];
const TIMEOUT_MS = 15_000;

export interface TailscaleStatusDevice {
  /** The device's fully qualified MagicDNS name, without the trailing dot. */
  readonly tailnetName: string;
  /** The first DNS label of `tailnetName`. */
  readonly name: string;
  readonly hostName: string;
  readonly address: string;
  readonly os: string;
  readonly online: boolean;
  readonly tagged: boolean;
  readonly self: boolean;
  /** True if the device's node key has expired. */
  readonly expired: boolean;
  /** True if the device is shared from another tailnet. */
  readonly shared: boolean;
}

export interface DiscoveredTailnet {
  readonly devices: readonly TailscaleStatusDevice[];
  /** Login name of the local machine's owner. Undefined if the machine is tagged. */
  readonly login: string | undefined;
  /** URL of a self-hosted control server. Undefined for Tailscale's own service. */
  readonly controlServer: string | undefined;
}

/** Runs the Tailscale CLI and returns its standard output. */
export type TailscaleCli = (args: readonly string[]) => Promise<string>;

const peerSchema = z.object({
  HostName: z.string(),
  DNSName: z.string(),
  OS: z.string(),
  UserID: z.number(),
  TailscaleIPs: z.array(z.string()).nullish(),
  Tags: z.array(z.string()).nullish(),
  Online: z.boolean().optional(),
  Expired: z.boolean().optional(),
  ShareeNode: z.boolean().optional(),
});
const statusSchema = z.object({
  BackendState: z.string(),
  MagicDNSSuffix: z.string().nullish(),
  CurrentTailnet: z.object({ MagicDNSSuffix: z.string().nullish() }).nullish(),
  Self: peerSchema.nullish(),
  Peer: z.record(z.string(), peerSchema).nullish(),
  User: z.record(z.string(), z.object({ ID: z.number(), LoginName: z.string() })).nullish(),
});

export function createTailscaleCli(
  variables: ProcessEnvVariables,
  programs: readonly string[] = TAILSCALE_CLI_PATHS,
): TailscaleCli {
  // Without TAILSCALE_BE_CLI, the macOS app may open its window instead of acting as the CLI.
  const env = { ...variables, TAILSCALE_BE_CLI: "1" };
  const attempt = (program: string, args: readonly string[]): Promise<string | undefined> =>
    new Promise((resolve, reject) => {
      execFile(program, args, { env, timeout: TIMEOUT_MS, maxBuffer: 2 ** 26 }, (error, stdout, stderr) => {
        if (!error || error.code === "ENOENT") return resolve(error ? undefined : stdout);
        const reason = stderr.trim() || error.message;
        reject(new Error(`tailscale ${args.join(" ")} failed: ${reason}\nFix: start Tailscale, and log in`));
      });
    });
  return async (args) => {
    for (const program of programs) {
      const output = await attempt(program, args);
      if (output !== undefined) return output;
    }
    throw new Error(
      "Tailscale is not installed here, and the machines are reachable only through the tailnet.\n" +
        "Fix: install Tailscale, and log in to their tailnet",
    );
  };
}

export async function readTailnet(cli: TailscaleCli): Promise<DiscoveredTailnet> {
  const status = statusSchema.safeParse(parseJson(await cli(["status", "--json"]))).data;
  if (!status) throw new Error("tailscale status --json printed an unknown format.\nFix: update Tailscale");
  const { BackendState: state, Self: self } = status;
  if (state !== "Running" || !self)
    throw new UserError(`Tailscale is not connected (${state}), so no machine can be found.\nFix: tailscale up`);
  const suffix =
    status.CurrentTailnet?.MagicDNSSuffix || status.MagicDNSSuffix || self.DNSName.replace(/^[^.]*\.?/, "");
  const devices = [self, ...Object.values(status.Peer ?? {})].flatMap((peer): TailscaleStatusDevice[] => {
    const address = peer.TailscaleIPs?.find(isTailnetAddress);
    const tailnetName = peer.DNSName.replace(/\.$/, "") || peer.HostName;
    // Like `tailscale status`, omit Mullvad VPN exit nodes, and other users' devices that appear only through sharing.
    if (!address || peer.ShareeNode || tailnetName.endsWith(".mullvad.ts.net")) return [];
    return [
      {
        tailnetName,
        name: tailnetName.split(".")[0],
        hostName: peer.HostName,
        address,
        os: peer.OS,
        online: peer === self || peer.Online === true,
        tagged: Boolean(peer.Tags?.length),
        self: peer === self,
        expired: peer.Expired === true,
        shared: peer.DNSName !== "" && suffix !== "" && !tailnetName.endsWith(`.${suffix.replace(/\.$/, "")}`),
      },
    ];
  });
  const controlServer = await readControlServer(cli);
  const owner = Object.values(status.User ?? {}).find(({ ID }) => ID === self.UserID)?.LoginName;
  // Append "@" to a login that is not an email address, because headscale policies write such a user as "name@".
  const login = owner && controlServer && !owner.includes("@") ? `${owner}@` : owner;
  return { devices, controlServer, login: self.Tags?.length ? undefined : login };
}

/**
 * Returns the URL of a self-hosted control server, if any. `tailscale debug prefs` is not a stable interface, so
 * failures are ignored: the operator can use `--set tailnet.controlServer`.
 */
async function readControlServer(cli: TailscaleCli): Promise<string | undefined> {
  const prefs = parseJson(await cli(["debug", "prefs"]).catch(() => ""));
  const url = z.object({ ControlURL: z.url() }).safeParse(prefs).data?.ControlURL;
  return url && !new URL(url).hostname.endsWith(".tailscale.com") ? url.replace(/\/+$/, "") : undefined;
}
