/** Prometheus' query API. */
import { z } from "zod";
import { parseJsonBody, request } from "./http";

const seriesSchema = z.object({
  metric: z.record(z.string(), z.string()),
  values: z.array(z.tuple([z.number(), z.string()])),
});
const rangeSchema = z.object({ data: z.object({ result: z.array(seriesSchema) }) });

/** Runs a range query on all Prometheus servers at once, and returns the first response. Times are in seconds. */
export async function queryRange(
  addresses: readonly string[],
  query: string,
  { start, end, step }: Readonly<Record<"start" | "end" | "step", number>>,
): Promise<z.output<typeof seriesSchema>[]> {
  const parameters = new URLSearchParams({ query, start: String(start), end: String(end), step: String(step) });
  const requests = addresses.map((address) => request(`${address}/api/v1/query_range?${parameters}`));
  const response = await Promise.any(requests).catch(({ errors }: AggregateError) => {
    throw new Error(errors.map((error: Error) => error.message).join("; "));
  });
  if (response.status !== 200) throw new Error(`Prometheus answers ${response.status}`);
  return rangeSchema.parse(parseJsonBody(response, "Prometheus")).data.result;
}
