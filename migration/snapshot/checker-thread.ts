/** Entry point of the worker threads that checkers.ts starts to validate blocks of documents. */
import { parentPort } from "node:worker_threads";
import type { ValidationThreadResponse, ValidationThreadRequest } from "./checkers";
import { DocumentLineChecker } from "./line-checker";

let checker = new DocumentLineChecker();

parentPort!.on("message", (question: ValidationThreadRequest) => {
  if (question === null) {
    parentPort!.postMessage({ totals: checker.totals() } satisfies ValidationThreadResponse);
    checker = new DocumentLineChecker();
    return;
  }
  const result = checker.check({ buffer: Buffer.from(question.buffer), length: question.length });
  parentPort!.postMessage({ result, buffer: question.buffer } satisfies ValidationThreadResponse, [
    question.buffer,
    result.ids.buffer,
  ]);
});
