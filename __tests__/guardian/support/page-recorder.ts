/** The real page store, with a double of the outbox that delivers at once. */
import { PageStore } from "../../../runtime/guardian/paging/store";
import type { PersistedMonitorState } from "../../../runtime/guardian/state";

/** A message's kind, severity, summary and facts. */
export type RecordedAlert = Record<string, string>;

export class PageRecorder {
  pages!: PageStore;
  memory: PersistedMonitorState = {};

  constructor(
    private readonly now: () => number,
    private readonly onAlert: (alert: RecordedAlert) => unknown,
  ) {
    this.restart();
  }

  /** Continues with what a replacement guardian would read. */
  restart(): PageStore {
    const stored = JSON.parse(JSON.stringify({ pages: this.pages?.toStored() ?? { pages: [] }, memory: this.memory }));
    const pages: PageStore = new PageStore(
      3_600_000,
      {
        send: ({ facts, ...message }, update) => {
          this.onAlert({ ...message, ...facts });
          pages.recordDelivery(update ?? {});
        },
        isQueued: () => false,
      },
      { now: this.now, steadyNow: this.now, log() {} },
    );
    pages.restore(stored.pages);
    this.memory = stored.memory;
    return (this.pages = pages);
  }

  listOpenIds(): string[] {
    return this.pages.list().map(({ id }) => id);
  }
}

/** Returns a page store that appends "severity summary" to `lines` for each alert. */
export const recordPageLines = (now: () => number, lines: string[]): PageStore =>
  new PageRecorder(now, ({ severity, summary }) => lines.push(`${severity} ${summary}`)).pages;
