/** Runs `open` once and shares its result. After a failure, the next call runs it again. */
export function onceSuccessful<T>(open: () => Promise<T>): () => Promise<T> {
  let opening: Promise<T> | undefined;
  return () =>
    (opening ??= open().catch((error: unknown) => {
      opening = undefined;
      throw error;
    }));
}
