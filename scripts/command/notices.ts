/**
 * Shows urgent messages to the operator. An animated task list buffers all other terminal output, so the task list
 * subscribes to these messages and displays them itself.
 */
import { toPlainText } from "./plain-text";

type NoticeListener = (text: string) => void;

const listeners = new Set<NoticeListener>();

export function showNotice(notice: string): void {
  const text = toPlainText(notice);
  if (listeners.size === 0) process.stderr.write(`${text}\n`);
  for (const listener of listeners) listener(text);
}

/** Sends notices to `listener` instead of standard error. Returns a function that unsubscribes it. */
export function listenForNotices(listener: NoticeListener): () => void {
  listeners.add(listener);
  return () => void listeners.delete(listener);
}
