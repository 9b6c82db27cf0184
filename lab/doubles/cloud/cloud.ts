/**
 * Serves the Vultr and Tailscale API doubles to real programs under the real host names. A proxy (HTTPS_PROXY) handles
 * api.vultr.com and api.tailscale.com itself, with a certificate from a temporary CA (SSL_CERT_FILE), and refuses every
 * other host. No traffic leaves the machine.
 */
import { createServer, type Server } from "node:http";
import { createServer as createTlsServer, type Server as TlsServer } from "node:https";
import { rmSync } from "node:fs";
import type { AddressInfo, Socket } from "node:net";
import type { CloudApiDouble } from "./api";
import { createTemporaryCa, type TemporaryCa } from "./certificate-authority";
import { parseTailnetJoinSettings } from "./first-boot";
import { TailnetApiDouble } from "./tailnet-api";
import { VultrApiDouble } from "./vultr-api";

/**
 * Delay until a new Vultr instance joins the tailnet. A real one takes minutes; this is just long enough to make
 * callers wait.
 */
const BOOT_DELAY_MS = 2_500;

export class CloudDouble {
  readonly vultr = new VultrApiDouble();
  readonly tailnet: TailnetApiDouble;
  /** Errors from the instances' first boot, which neither API reports. */
  readonly bootErrors: string[] = [];
  /** CONNECT targets that the proxy refused. */
  readonly refusedTargets: string[] = [];
  private readonly sockets = new Set<Socket>();
  private readonly bootTimers = new Set<NodeJS.Timeout>();
  private readonly byHost: Readonly<Record<string, CloudApiDouble>>;
  private readonly ca: TemporaryCa;
  private readonly tls: TlsServer;
  private readonly proxy: Server;

  /**
   * @param policy the tailnet's initial policy file
   * @param witnessAddress tailnet address assigned to the next machine that joins
   */
  constructor(
    policy: string,
    public witnessAddress: string,
  ) {
    this.tailnet = new TailnetApiDouble(policy);
    this.byHost = { "api.vultr.com": this.vultr, "api.tailscale.com": this.tailnet };
    this.vultr.onBoot = ({ userData }) => {
      const boot = setTimeout(() => {
        this.bootTimers.delete(boot);
        try {
          const { authKey, hostname } = parseTailnetJoinSettings(userData);
          this.tailnet.join(authKey, hostname, this.witnessAddress);
        } catch (error) {
          this.bootErrors.push((error as Error).message);
        }
      }, BOOT_DELAY_MS);
      this.bootTimers.add(boot);
    };
    this.ca = createTemporaryCa(Object.keys(this.byHost));
    this.tls = createTlsServer({ cert: this.ca.certificate, key: this.ca.key }, (request, response) => {
      const chunks: Buffer[] = [];
      request.on("data", (chunk: Buffer) => chunks.push(chunk));
      request.on("end", () => {
        const host = request.headers.host ?? "";
        const api = Object.hasOwn(this.byHost, host)
          ? this.byHost[host]
          : { answer: () => ({ status: 421, body: undefined }) };
        const { status, body } = api.answer({
          method: request.method ?? "GET",
          url: new URL(request.url ?? "/", `https://${host}`),
          body: Buffer.concat(chunks).toString(),
          authorization: request.headers.authorization,
        });
        response.writeHead(status, { "content-type": "application/json", "x-gvfx-double": "true" });
        response.end(body === undefined || typeof body === "string" ? body : JSON.stringify(body));
      });
    });
    this.proxy = createServer(
      (_request, response) => void response.writeHead(405).end("this double's proxy takes CONNECT only\n"),
    );
    this.proxy.on("connection", (socket: Socket) => {
      this.sockets.add(socket);
      socket.on("close", () => this.sockets.delete(socket));
    });
    this.proxy.on("connect", ({ url }: { url?: string }, socket: Socket, head: Buffer) => {
      const [host, port] = (url ?? "").split(":");
      if (!Object.hasOwn(this.byHost, host) || port !== "443") {
        this.refusedTargets.push(url ?? "");
        socket.end("HTTP/1.1 403 Forbidden\r\n\r\n");
        return;
      }
      socket.on("error", () => socket.destroy());
      socket.write("HTTP/1.1 200 Connection Established\r\n\r\n");
      if (head.length > 0) socket.unshift(head);
      this.tls.emit("connection", socket);
    });
  }

  /** Starts the proxy. @returns environment variables that point a program at the doubles, including valid API keys */
  async start(): Promise<Readonly<Record<string, string>>> {
    await new Promise<void>((resolve) => this.proxy.listen(0, "127.0.0.1", resolve));
    const proxy = `http://127.0.0.1:${(this.proxy.address() as AddressInfo).port}`;
    return {
      HTTPS_PROXY: proxy,
      https_proxy: proxy,
      NO_PROXY: "",
      no_proxy: "",
      SSL_CERT_FILE: this.ca.file,
      VULTR_API_KEY: VultrApiDouble.KEY,
      TAILSCALE_API_KEY: TailnetApiDouble.KEY,
    };
  }

  stop(): void {
    for (const boot of this.bootTimers) clearTimeout(boot);
    this.proxy.close();
    for (const socket of this.sockets) socket.destroy();
    rmSync(this.ca.folder, { recursive: true, force: true });
  }
}
