/** Keeps images that the nodes cannot run out of the lock file. */
import { ProblemError } from "../../../contracts/problem";

/** Checks that an image is available for the nodes' OS and CPU architecture. @throws ProblemError if it is not */
export function requireImageForNodeArchitecture(
  image: string,
  platforms: Iterable<string> | undefined,
  wanted: string,
): void {
  const found = [...(platforms ?? [])];
  if (found.includes(wanted)) return;
  throw new ProblemError(
    "wrong-platform",
    { image, found, wanted },
    `${image} is for ${found.join(", ") || "no known platform"}, and the nodes are ${wanted}\n` +
      `Its containers would fail with "exec format error". Nothing was pinned.\n` +
      `Fix: use an image for ${wanted}; gvfx images build builds the app's images for that platform on any machine`,
  );
}
