/** Messages that the operator must see at once. A live task list holds back all other output until it ends, so it shows these itself. */

type NoticeListener = (text: string) => void;

const listeners = new Set<NoticeListener>();

export function showNotice(text: string): void {
  if (listeners.size === 0) process.stderr.write(`${text}\n`);
  for (const listener of listeners) listener(text);
}

/** Receives the notices instead of standard error. @returns a function that ends this */
export function listenForNotices(listener: NoticeListener): () => void {
  listeners.add(listener);
  return () => void listeners.delete(listener);
}
