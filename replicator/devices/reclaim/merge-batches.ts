/** Merges sorted, paged lists in batches, at a cost per item independent of the list count. */

export type Pages<T> = AsyncIterator<readonly T[], void>;

/**
 * Yields, for each list, its items up to a common bound. Equal items of different lists are always
 * in the same batch. One page of each list is in memory.
 */
export async function* mergeBatches<T>(
  lists: readonly Pages<T>[],
  compare: (a: T, b: T) => number,
): AsyncGenerator<{ readonly items: readonly (readonly T[])[]; readonly last: T }, void> {
  const cursors = lists.map((pages) => new Cursor(pages));
  for (;;) {
    await Promise.all(cursors.filter((one) => one.isEmpty).map((one) => one.fill()));
    let bound: T | undefined;
    for (const { last } of cursors)
      if (last !== undefined && (bound === undefined || compare(last, bound) < 0)) bound = last;
    if (bound === undefined) return;
    const last = bound;
    yield { items: cursors.map((one) => one.take((item) => compare(item, last) <= 0)), last };
  }
}

/** Requests the first page at once, and each further page while the one before is processed. */
export function prefetched<T>(
  fetch: (last: T | undefined) => Promise<{ readonly items: readonly T[]; readonly more: boolean }>,
): Pages<T> {
  const request = (last: T | undefined) => {
    const page = fetch(last);
    // `next` rethrows the error. A consumer that has stopped does not need the page.
    page.catch(() => {});
    return page;
  };
  let coming: ReturnType<typeof request> | undefined = request(undefined);
  return {
    next: async () => {
      if (coming === undefined) return { done: true, value: undefined };
      const { items, more } = await coming;
      coming = more && items.length > 0 ? request(items.at(-1)) : undefined;
      return { done: false, value: items };
    },
  };
}

/** The page size that keeps a batch from all devices near 12,000 entries. */
export const pageEntriesFor = (devices: number): number =>
  Math.max(50, Math.min(2000, Math.floor(12_000 / devices)));

class Cursor<T> {
  private readonly pages: Pages<T>;
  private page: readonly T[] = [];
  private at = 0;
  private hasEnded = false;

  constructor(pages: Pages<T>) {
    this.pages = pages;
  }

  get isEmpty(): boolean {
    return !this.hasEnded && this.at === this.page.length;
  }

  get last(): T | undefined {
    return this.page.at(-1);
  }

  async fill(): Promise<void> {
    while (this.isEmpty) {
      const step = await this.pages.next();
      this.hasEnded = step.done === true;
      this.page = step.value ?? [];
      this.at = 0;
    }
  }

  take(isWithin: (item: T) => boolean): readonly T[] {
    const { page, at, last } = this;
    if (last !== undefined && isWithin(last)) this.at = page.length;
    for (let item = page[this.at]; item !== undefined && isWithin(item); item = page[this.at])
      this.at += 1;
    return page.slice(at, this.at);
  }
}
