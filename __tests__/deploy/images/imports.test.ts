import { listImports } from "../../../images/imports.cjs";

test.each([
  'import { a, b } from "x";',
  'import { a /* the first */, b } from "x";',
  'import {\n  a,// the first\n  /* it\'s "y" */ b,\n} from "x";',
  'import a from /* moved */ "x";',
  'run(); /* late */ import "x";',
  'import a from "x"; const n = <number>a;',
  'export * /* all */ from "x";',
  'await import(/* webpackIgnore: true */ "x");',
  'const glob = "a/*"; require(\n  // optional\n  "x"\n); const end = "*/";',
])("the import in %j is found", (text) => {
  expect(listImports(text, "a.ts")).toEqual(["x"]);
});

test.each(["a.tsx", "a.jsx", "a.js"])("%s may contain JSX", (file) => {
  expect(listImports('import A from "x"; export default <A>it\'s</A>;', file)).toEqual(["x"]);
});

test.each([
  '// import "x";',
  '/*\nimport "x";\n*/',
  'import type { A } from "x";',
  `const help = 'require("x")';`,
  "import {",
])("%j loads nothing", (text) => {
  expect(listImports(text, "a.ts")).toEqual([]);
});
