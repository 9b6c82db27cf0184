/** Types with which the double defines the app's public Convex functions. */
import type { DocumentReader, DocumentWriter } from "../store/documents";
import type { Fields, Value } from "../values/value";
import type { Validator } from "./validate";

/** File storage API available to functions. */
export interface FileStorage {
  /** Stores a file and returns its storage id. */
  store(content: Uint8Array, contentType: string): Promise<string>;
  /** Returns a stored file's download URL, or null if the file does not exist. */
  url(db: DocumentReader, storageId: string): Promise<string | null>;
  remove(db: DocumentWriter, storageId: string): Promise<void>;
  /** Returns a URL for uploading a file. */
  uploadUrl(): string;
}

type ArgumentValidators = Readonly<Record<string, Validator>>;

export interface QueryFunction {
  readonly kind: "query";
  readonly args: ArgumentValidators;
  run(db: DocumentReader, args: Fields, files: FileStorage): Promise<Value>;
}
export interface MutationFunction {
  readonly kind: "mutation";
  readonly args: ArgumentValidators;
  /** Returns the tables that the mutation writes. Mutations of the same table are serialized. */
  tables(args: Fields): readonly string[];
  run(db: DocumentWriter, args: Fields, files: FileStorage): Promise<Value>;
}
export interface ActionFunction {
  readonly kind: "action";
  readonly args: ArgumentValidators;
  run(files: FileStorage, args: Fields): Promise<Value>;
}
export type PublicFunction = QueryFunction | MutationFunction | ActionFunction;
/** Public functions, keyed by "module:function". */
export type FunctionsByPath = Readonly<Record<string, PublicFunction>>;
