import { once } from "node:events";
import { createServer, type AddressInfo } from "node:net";
import { findBusyPorts } from "../../lab/commands/prerequisites";

test("a published port is busy if another program listens on it, but not if the running lab does", async () => {
  const server = createServer().listen(0, "127.0.0.1");
  await once(server, "listening");
  const { port } = server.address() as AddressInfo;
  const published = [{ machine: "server-1", port: 9090, on: port }] as never;
  const find = (...lines: string[]) => findBusyPorts({ lines: async () => lines }, { published });
  try {
    expect(await find()).toEqual([port]);
    expect(await find(`127.0.0.1:${port}->9090/tcp`)).toEqual([]);
    expect(await find(`22/tcp, 127.0.0.1:${port - 1}-${port + 1}->9089-9091/tcp`)).toEqual([]);
  } finally {
    await once(server.close(), "close");
  }
  expect(await find()).toEqual([]);
});
