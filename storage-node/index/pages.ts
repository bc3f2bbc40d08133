/** Scans an index range in pages, which bounds its memory and the delay of other requests. */
import type { IndexEntry, IndexStore } from './index-store.ts';

const pageEntries = 2000;

export async function* pagesOf(
  index: IndexStore,
  range: { readonly from: string; readonly until: string },
): AsyncGenerator<readonly IndexEntry[]> {
  let { from } = range;
  for (let afterFrom = false; ; afterFrom = true) {
    const page = { from, afterFrom, until: range.until, limit: pageEntries };
    const { entries } = await index.scan(page);
    const last = entries.at(-1);
    if (last === undefined) return;
    yield entries;
    from = last[0];
  }
}
