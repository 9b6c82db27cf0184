/**
 * Matches an error by its id and part of its data, not by its wording: `expect(…).toThrow(problem("uncommitted", {
 * folder }))`.
 */
export const problem = (id: string, data: Readonly<Record<string, unknown>> = {}): Error =>
  expect.objectContaining({ id, data: expect.objectContaining(data) as unknown }) as Error;
