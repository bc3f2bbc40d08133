/** Fetches the small bodies of the next keys while the present ones are copied. */
import { readAhead } from '#common';
import type { PrefixEntry, SourceVersion } from '#objects';
import type { ActiveImport, SourceKey } from '#objects/for-replicator';

type Pages = AsyncIterable<readonly (SourceKey | PrefixEntry)[]>;

const smallBytesMax = 2 ** 20;
const groupBytesMax = 4 * 2 ** 20;
const groupKeysMax = 1_000;
const groupsInFlightMax = 4;

/** Returns the pages unchanged, unless the source can fetch versions together. */
export function withBodies({ source, context }: ActiveImport, pages: Pages): Pages {
  if (source.fetch === undefined) return pages;
  const limits = { inFlightMax: groupsInFlightMax, memory: context.memoryBudget };
  return readAhead(inGroups(pages), { ...limits, bytesOf: () => groupBytesMax }, async (keys) => {
    const found = await source.fetch?.(keys.flatMap(smallVersionsOf));
    return keys.map(({ name, history }) => ({
      name,
      history: history.map((version) => ({ ...version, fetched: found?.get(version) })),
    }));
  });
}

async function* inGroups(pages: Pages): AsyncGenerator<SourceKey[], void> {
  let [keys, bytes]: [SourceKey[], number] = [[], 0];
  for await (const page of pages)
    for (const key of page) {
      if (key.prefix !== undefined) continue;
      const own = bytesOf(smallVersionsOf(key));
      if (keys.length === groupKeysMax || bytes + own > groupBytesMax) {
        yield keys;
        [keys, bytes] = [[], 0];
      }
      keys.push(key);
      bytes += own;
    }
  if (keys.length > 0) yield keys;
}

/** Returns no version of a key whose versions would not fit into a group. */
function smallVersionsOf({ history }: SourceKey): readonly SourceVersion[] {
  const small = history.filter((one) => !one.isDeleteMarker && one.size <= smallBytesMax);
  return bytesOf(small) <= groupBytesMax ? small : [];
}

const bytesOf = (versions: readonly SourceVersion[]): number =>
  versions.reduce((sum, { size }) => sum + size, 0);
