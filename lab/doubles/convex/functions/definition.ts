/** Types with which the double defines the app's public Convex functions. */
import type { Reader, Writer } from "../store/documents";
import type { Fields, Value } from "../values/value";
import type { Validator } from "./validate";

/** File storage API available to functions. */
export interface Files {
  /** Stores a file and returns its storage id. */
  store(content: Uint8Array, contentType: string): Promise<string>;
  /** Returns a stored file's download URL, or null if the file does not exist. */
  url(db: Reader, storageId: string): Promise<string | null>;
  remove(db: Writer, storageId: string): Promise<void>;
  /** Returns a URL for uploading a file. */
  uploadUrl(): string;
}

type Arguments = Readonly<Record<string, Validator>>;

export interface QueryFunction {
  readonly kind: "query";
  readonly args: Arguments;
  run(db: Reader, args: Fields, files: Files): Promise<Value>;
}
export interface MutationFunction {
  readonly kind: "mutation";
  readonly args: Arguments;
  /** Returns the tables that the mutation writes. Mutations of the same table are serialized. */
  tables(args: Fields): readonly string[];
  run(db: Writer, args: Fields, files: Files): Promise<Value>;
}
export interface ActionFunction {
  readonly kind: "action";
  readonly args: Arguments;
  run(files: Files, args: Fields): Promise<Value>;
}
export type PublicFunction = QueryFunction | MutationFunction | ActionFunction;
/** Public functions, keyed by "module:function". */
export type Functions = Readonly<Record<string, PublicFunction>>;
