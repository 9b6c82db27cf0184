/** The code that the guide to changing the app shows. */
import { readFileSync } from "node:fs";

export const GUIDE = "docs/guides/app.md";
export const [DECLARATIONS, MARKETS] = [...readFileSync(GUIDE, "utf8").matchAll(/```ts\n([^]*?)```/g)].map(
  ([, code]) => code,
);
export const evaluate = (fields: string) => new Function(`return { ${fields} };`)();
