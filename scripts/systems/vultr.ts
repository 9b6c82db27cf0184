/** Client for Vultr's API. Regions, plans and operating systems are public; account resources need an API key. */
import { z } from "zod";
import {
  parseJsonBody,
  request,
  requireJson,
  UnexpectedResponse,
  type HttpResponse,
  type TransportOptions,
} from "./http";

export const VULTR_API = "https://api.vultr.com";

export const VULTR_CURL_HINTS = {
  regions: `curl ${VULTR_API}/v2/regions`,
  operatingSystems: `curl ${VULTR_API}/v2/os`,
  plans: (region: string) => `curl ${VULTR_API}/v2/regions/${region}/availability`,
};

/** Vultr's maximum page size. */
const PAGE_SIZE = 500;
/** Page limit that guards against endless pagination. Far above the number of pages that Vultr returns. */
const MAX_PAGES = 20;

const linksSchema = z.object({ meta: z.object({ links: z.object({ next: z.string() }).optional() }).optional() });

export class VultrClient {
  constructor(
    private readonly key: string | undefined,
    private readonly transport: TransportOptions = {},
    private readonly base: string = VULTR_API,
  ) {}

  /** Ids of the regions. */
  async regions(): Promise<string[]> {
    return (await this.list("regions", z.object({ id: z.string() }))).map((region) => region.id);
  }

  /** Ids of the plans that can be ordered in a region now. */
  async availablePlans(region: string): Promise<string[]> {
    const response = await this.get(`regions/${encodeURIComponent(region)}/availability`);
    if (response.status !== 200)
      throw new UnexpectedResponse(response.status, `Vultr, asked for the plans of ${region},`);
    return z.object({ available_plans: z.array(z.string()) }).parse(parseJsonBody(response, "Vultr's plans"))
      .available_plans;
  }

  /** Returns the names of the operating systems, including any duplicates in Vultr's list. */
  async operatingSystems(): Promise<string[]> {
    return (await this.list("os", z.object({ name: z.string() }))).map((os) => os.name);
  }

  /**
   * Whether the API key may list instances from this machine's IP address. Vultr returns the same error for an unknown
   * key and a disallowed address.
   */
  async keyAccepted(): Promise<boolean> {
    const { status } = await this.get("instances?per_page=1", this.key);
    if (status === 401 || status === 403) return false;
    if (status !== 200) throw new UnexpectedResponse(status, "Vultr's instances");
    return true;
  }

  private async list<T>(what: "regions" | "os", entry: z.ZodType<T>): Promise<T[]> {
    const entries: T[] = [];
    let cursor = "";
    for (let page = 0; page < MAX_PAGES; page++) {
      const response = await this.get(
        `${what}?per_page=${PAGE_SIZE}${cursor ? `&cursor=${encodeURIComponent(cursor)}` : ""}`,
      );
      const body = requireJson(response, `Vultr's ${what}`);
      entries.push(...z.array(entry).parse(z.record(z.string(), z.unknown()).parse(body)[what]));
      cursor = linksSchema.parse(body).meta?.links?.next ?? "";
      if (cursor === "") break;
    }
    return entries;
  }

  private get(path: string, key?: string): Promise<HttpResponse> {
    const headers: Record<string, string> = key ? { authorization: `Bearer ${key}` } : {};
    return request(`${this.base}/v2/${path}`, { ...this.transport, headers });
  }
}
