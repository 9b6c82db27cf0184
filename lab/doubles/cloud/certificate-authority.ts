/** Generates a temporary CA and one server certificate with openssl. */
import { execFileSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

export interface TemporaryCa {
  /** Temporary folder that holds the CA certificate. The caller must remove it. */
  readonly folder: string;
  /** Path of the CA certificate (PEM). */
  readonly file: string;
  /** The server's certificate, in PEM like `key`. */
  readonly certificate: string;
  readonly key: string;
}

/**
 * Creates a CA and a server certificate signed by it.
 * @param names DNS names of the server
 * @throws Error if openssl is not on PATH
 */
export function createTemporaryCa(names: readonly string[]): TemporaryCa {
  const folder = mkdtempSync(join(tmpdir(), "gvfx-cloud-double-"));
  const at = (name: string): string => join(folder, name);
  const openssl = (...args: string[]): void => void execFileSync("openssl", args, { cwd: folder, stdio: "ignore" });
  const newKey = ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes"];
  openssl(
    "req",
    "-x509",
    ...newKey,
    "-keyout",
    at("ca.key"),
    "-out",
    at("ca.pem"),
    "-days",
    "2",
    "-subj",
    "/CN=gvfx double of cloud APIs",
  );
  openssl("req", ...newKey, "-keyout", at("server.key"), "-out", at("server.csr"), "-subj", "/CN=double");
  writeFileSync(at("names"), `subjectAltName=${names.map((name) => `DNS:${name}`).join(",")}`);
  openssl(
    "x509",
    "-req",
    "-in",
    at("server.csr"),
    "-CA",
    at("ca.pem"),
    "-CAkey",
    at("ca.key"),
    "-CAcreateserial",
    "-days",
    "2",
    "-extfile",
    at("names"),
    "-out",
    at("server.pem"),
  );
  const made = {
    folder,
    file: at("ca.pem"),
    certificate: readFileSync(at("server.pem"), "utf8"),
    key: readFileSync(at("server.key"), "utf8"),
  };
  // Delete the private keys, so that nothing else can impersonate these hosts to a program that trusts the CA.
  for (const file of ["ca.key", "server.key", "server.csr"]) rmSync(at(file));
  return made;
}
