/** The runner's one connection to Postgres. */

export interface PostgresSession {
  unsafe(query: string, values?: unknown[]): Promise<Record<string, unknown>[]>;
}
declare const Bun: { SQL: new (options: object) => { reserve(): Promise<PostgresSession> } };

export function openPostgresSession(url: string, onClose: () => void): Promise<PostgresSession> {
  return new Bun.SQL({ url, max: 1, onclose: onClose }).reserve();
}
