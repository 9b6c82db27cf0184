/** Suggests the name that a misspelled one was meant to be. */
import distance from "leven";

/** Returns the closest candidate, if at most a third of its letters differ. Case and separators are ignored. */
export function findSimilarName(name: string, candidates: readonly string[]): string | undefined {
  const normalize = (text: string): string => text.toLowerCase().replace(/[-_]/g, "");
  return candidates
    .map((candidate) => ({ candidate, edits: distance(normalize(name), normalize(candidate)) }))
    .filter(({ candidate, edits }) => edits <= Math.ceil(candidate.length / 3))
    .sort((a, b) => a.edits - b.edits)[0]?.candidate;
}
