/**
 * Shows urgent messages to the operator. While a task list is animated on the terminal, it buffers all other output, so
 * it subscribes to these messages and displays them itself.
 */

type NoticeListener = (text: string) => void;

const listeners = new Set<NoticeListener>();

export function showNotice(text: string): void {
  if (listeners.size === 0) process.stderr.write(`${text}\n`);
  for (const listener of listeners) listener(text);
}

/** Sends notices to `listener` instead of standard error. Returns a function that unsubscribes it. */
export function listenForNotices(listener: NoticeListener): () => void {
  listeners.add(listener);
  return () => void listeners.delete(listener);
}
