/** The nodes' reader of Nomad's configuration files, under the real shell and awk. */
import { execFileSync } from "node:child_process";
import { CONFIG_READER_FUNCTIONS } from "../../constructs/cluster/adopt/config-reader";
import { AGENT_SETTINGS_FUNCTIONS } from "../../constructs/cluster/adopt/settings";

const run = (command: string, input: string): string =>
  execFileSync("sh", ["-euc", `${CONFIG_READER_FUNCTIONS}${AGENT_SETTINGS_FUNCTIONS}\ncat | ${command} /dev/stdin`], {
    input,
    encoding: "utf8",
    env: { PATH: process.env.PATH, LC_ALL: "C" },
  });

test.each([
  ["a block", 'server {\n  start_join = ["a", "b"]\n}\n'],
  ["a list over several lines", 'server {\n  start_join = [\n    "a", # ]\n    "b",\n  ]\n}\n'],
  ["an object", 'server = { "start_join" = ["a","b"] }\n'],
  ["capitals", 'Server { START_JOIN=["a","b"] }\n'],
  ["a byte order mark and CRLF", '\uFEFFserver {\r\n  start_join = ["a", "b"]\r\n}\r\n'],
  ["comments", '/* server {\n */ // "\nserver /* } */ { # start_join = ["x"]\n start_join = ["a", "b"] }\n'],
  ["JSON", '{"server":{"start_join":["a","b"]}}\n'],
  ["JSON with blocks as lists", '{ "server": [ { "start_join": [ "a", "b" ] } ] }\n'],
])(
  "server.start_join is found and removed, and nothing else changes, in a Nomad configuration file written with %s",
  (_name, file) => {
    expect(run("list_config", file)).toBe("server.start_join\t[a,b]\n");
    expect(run("copy_config", file)).toBe(file.replace(/"?start_join"?\s*[=:]\s*\[\s*"a",[^b]*"b",?\s*\]/i, ""));
  },
);

test.each([
  ['"retry_join": [], "enabled": true', { enabled: true }],
  ['"enabled": true,\n "retry_max": 0', { enabled: true }],
  ['"enabled": true, "retry_max": 0, "start_join": ["a"],\n"retry_interval": ""\n', { enabled: true }],
  ['"retry_max": 3, "retry_interval": "1s"', {}],
  ['"retry_max": 3, "server_join": { "retry_max": 3 }', { server_join: { retry_max: 0 } }],
])(
  "a JSON Nomad configuration stays valid after the obsolete join settings are removed from the server block %j",
  (members, server) => {
    expect(JSON.parse(run("copy_config", `{ "region": "a", "server": { ${members} } }`))).toEqual({
      region: "a",
      server,
    });
  },
);

test("text in meta blocks, strings and heredocs that resembles a Nomad setting is copied unchanged", () => {
  const file = String.raw`client {
  meta { leave_on_terminate = "true", note = "a \" } # quote", rack = "${"$"}{attr["rack"]}" }
  host_volume "data" { path = <<EOT
}
leave_on_interrupt = true
EOT
  }
}
server { num_schedulers = 10 }
`;
  expect(run("copy_config", file)).toBe(file);
  expect(run("list_config", file).replace(/\t.*/g, "").trim().split("\n")).toEqual([
    "client.meta.leave_on_terminate",
    "client.meta.note",
    "client.meta.rack",
    "client.host_volume.data.path",
    "server.num_schedulers",
  ]);
});
