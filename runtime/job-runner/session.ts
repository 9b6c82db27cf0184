/** The runner's one connection to Postgres. */

export interface Session {
  unsafe(query: string, values?: unknown[]): Promise<Record<string, unknown>[]>;
}
declare const Bun: { SQL: new (options: object) => { reserve(): Promise<Session> } };

export function openSession(url: string, onClose: () => void): Promise<Session> {
  return new Bun.SQL({ url, max: 1, onclose: onClose }).reserve();
}
