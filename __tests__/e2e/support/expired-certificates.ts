/** Ages the lab's certificates. Terraform issues none for less than an hour, so OpenSSL signs them with the same CA. */
import { execFileSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { nomadPaths } from "../../../constructs/cluster/paths";
import { outputFolder } from "../../../environments/output";
import { environment, inMachine } from "./lab-fixture";

const CA_CONFIG = `[ca]
default_ca = own
[own]
database = index
new_certs_dir = .
rand_serial = yes
unique_subject = no
default_md = sha256
copy_extensions = copy
policy = any
[any]
commonName = supplied
`;

/** Sets the certificates' expiry in foundation's state. @returns their attributes, by node */
export function setRecordedExpiry(end: Date): Map<string, Record<string, string>> {
  const terraform = (input: string, ...args: string[]) =>
    `${execFileSync("terraform", [`-chdir=${outputFolder(environment.name)}/stacks/foundation`, "state", ...args], { input, maxBuffer: 2 ** 26 })}`;
  const state = JSON.parse(terraform("", "pull"));
  const certificates = new Map<string, Record<string, string>>();
  for (const { type, name, instances } of state.resources)
    if (type === "tls_locally_signed_cert")
      certificates.set(
        /^pki_(.+)-certificate/.exec(name)![1],
        Object.assign(instances[0].attributes, { validity_end_time: end.toISOString() }),
      );
  terraform(JSON.stringify({ ...state, serial: state.serial + 1 }), "push", "-");
  return certificates;
}

/** Gives every running agent a certificate that expires at `end`. */
export async function expireCertificates(end: Date): Promise<void> {
  const cwd = mkdtempSync(join(tmpdir(), "gvfx-ca-"));
  try {
    for (const [node, { ca_cert_pem, ca_private_key_pem, cert_request_pem }] of setRecordedExpiry(end)) {
      const files = {
        config: CA_CONFIG,
        index: "",
        ca: ca_cert_pem,
        key: ca_private_key_pem,
        request: cert_request_pem,
      };
      for (const [name, text] of Object.entries(files)) writeFileSync(join(cwd, name), text);
      const sign = "ca -batch -notext -config config -cert ca -keyfile key -in request -out signed -enddate";
      execFileSync("openssl", [...sign.split(" "), end.toISOString().replace(/[-:T]|\.\d+/g, "")], {
        cwd,
        stdio: "pipe",
      });
      const install = `printf %s "$0" >${nomadPaths(environment).certificate} && systemctl reload nomad`;
      await inMachine(node, "sh", "-c", install, readFileSync(join(cwd, "signed"), "utf8"));
    }
  } finally {
    rmSync(cwd, { recursive: true });
  }
}
