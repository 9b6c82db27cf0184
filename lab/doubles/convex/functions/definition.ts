/** Types with which the double defines the app's public Convex functions. */
import type { DocumentReader, DocumentWriter } from "../store/documents";
import type { ConvexObject, ConvexValue } from "../values/value";
import type { ArgumentValidator } from "./validate";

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

type ArgumentValidators = Readonly<Record<string, ArgumentValidator>>;

export interface QueryFunction {
  readonly kind: "query";
  readonly args: ArgumentValidators;
  run(db: DocumentReader, args: ConvexObject, files: FileStorage): Promise<ConvexValue>;
}
export interface MutationFunction {
  readonly kind: "mutation";
  readonly args: ArgumentValidators;
  /** Returns the tables that the mutation writes. Mutations of the same table are serialized. */
  tables(args: ConvexObject): readonly string[];
  run(db: DocumentWriter, args: ConvexObject, files: FileStorage): Promise<ConvexValue>;
}
interface ActionFunction {
  readonly kind: "action";
  readonly args: ArgumentValidators;
  run(files: FileStorage, args: ConvexObject): Promise<ConvexValue>;
}
export type PublicFunction = QueryFunction | MutationFunction | ActionFunction;
/** Public functions, keyed by "module:function". */
export type FunctionsByPath = Readonly<Record<string, PublicFunction>>;
