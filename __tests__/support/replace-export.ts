/** Puts doubles in the place of globals and of Node's own functions, which Jest's spies cannot add or always reach. */
import { createRequire } from "node:module";

const restorers: (() => void)[] = [];

afterEach(() => {
  for (const restore of restorers.splice(0).reverse()) restore();
});

/** Replaces or adds a property until the test ends. */
export function replace(object: object, name: string, value: unknown): void {
  const original = Object.getOwnPropertyDescriptor(object, name);
  // A native property, such as process.ppid, ignores a new value unless it is deleted first.
  Reflect.deleteProperty(object, name);
  Object.defineProperty(object, name, { value, configurable: true, writable: true, enumerable: true });
  restorers.push(() =>
    original ? Object.defineProperty(object, name, original) : Reflect.deleteProperty(object, name),
  );
}

/** Runs a module's top-level code again, and returns its exports. */
export function reload<Exports>(path: string): Exports {
  delete require.cache[path];
  try {
    return createRequire(__filename)(path);
  } finally {
    delete require.cache[path];
  }
}
