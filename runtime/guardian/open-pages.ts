/**
 * The register of open pages, which `gvfx status` reads. A monitor gets its alert function only from `register`, so it
 * cannot page without also listing what is open.
 */

export const OPEN_PAGES_PATH = "/pages";

/** A critical alert or a warning that was sent, and whose condition still holds. */
export interface OpenPage {
  /** Names the condition, such as "outage:consul". `gvfx status` recognizes its own findings by it. */
  readonly id: string;
  readonly severity: string;
  readonly summary: string;
}

export interface PageSource {
  /** Omits events, which have no condition, and a page whose condition has ended but whose resolution is delayed. */
  listOpenPages(): OpenPage[];
}

export type AlertSender = (kind: string, severity: string, summary: string, facts: object) => void;

/** Time in which a new guardian finds its predecessor's conditions again. Prometheus resends an alert within 90 s. */
const REDISCOVERY_MS = 120_000;
/** Keeps the stored pages well within the 64 KiB of a Nomad variable. */
const MAX_STORED_SUMMARY_LENGTH = 600;

export class OpenPageRegister {
  private readonly sources: PageSource[] = [];
  private inherited: readonly OpenPage[] = [];
  private inheritedAt = -Infinity;
  private stored: OpenPage[] = [];

  constructor(
    private readonly now: () => number,
    private readonly send: AlertSender,
  ) {}

  register<Source extends PageSource>(create: (alert: AlertSender) => Source): Source {
    const source = create(this.send);
    this.sources.push(source);
    return source;
  }

  /** Sends an alert that reports no lasting condition, and so opens no page. */
  sendEvent(...alert: Parameters<AlertSender>): void {
    this.send(...alert);
  }

  /** Lists the previous guardian's pages until this one has found them again, or has had the time to. */
  inherit(pages: readonly OpenPage[]): void {
    this.inherited = pages;
    this.inheritedAt = this.now();
    this.list();
  }

  list(): OpenPage[] {
    const own = this.sources.flatMap((source) => source.listOpenPages());
    const isRediscovering = Math.abs(this.now() - this.inheritedAt) < REDISCOVERY_MS;
    this.inherited = this.inherited.filter(({ id }) => isRediscovering && !own.some((page) => page.id === id));
    return [...own, ...this.inherited];
  }

  /** Returns the pages to store. They change only when one opens or closes, because summaries contain ages. */
  listForSuccessor(): OpenPage[] {
    const pages = this.list();
    const identify = (all: readonly OpenPage[]): string => all.map(({ id }) => id).join();
    if (identify(pages) !== identify(this.stored))
      this.stored = pages.map((page) => ({ ...page, summary: page.summary.slice(0, MAX_STORED_SUMMARY_LENGTH) }));
    return this.stored;
  }
}
