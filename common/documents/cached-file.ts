/** Caches what was read from an operator's file, until the file changes. */
import * as fs from 'node:fs';

/** `read` also runs when the file is absent, and again after it has thrown. */
export function cachedFile<T>(path: string, read: (path: string) => T): () => T {
  let cached: { readonly changedMs: number | undefined; readonly value: T } | undefined;
  return () => {
    const changedMs = fs.statSync(path, { throwIfNoEntry: false })?.ctimeMs;
    if (cached === undefined || cached.changedMs !== changedMs)
      cached = { changedMs, value: read(path) };
    return cached.value;
  };
}
