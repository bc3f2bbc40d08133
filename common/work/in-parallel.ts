/** Runs `work` with limited concurrency. A failure stops new items and awaits running ones. */
export async function inParallel<T>(
  items: readonly T[],
  inFlightMax: number,
  work: (item: T) => Promise<unknown>,
): Promise<void> {
  const waiting = items.values();
  const errors: unknown[] = [];
  const lane = async () => {
    for (const item of waiting) {
      if (errors.length > 0) return;
      await work(item).catch((error: unknown) => errors.push(error));
    }
  };
  await Promise.all(Array.from({ length: Math.min(inFlightMax, items.length) }, lane));
  if (errors.length > 0) throw errors[0];
}
