/** Preloaded into the frontend, so that its replicas' own ports refuse foreign web pages. */
import { Server } from "node:http";
import { guardBunServers, guardServer, type BunRuntime } from "../shared/browser-guard";

declare const Bun: BunRuntime | undefined;

guardServer(Server.prototype);
if (typeof Bun !== "undefined") guardBunServers(Bun);
