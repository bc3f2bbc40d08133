/** Merges sorted, paged lists, yielding each key with every source's entry. */

export interface Page<T> {
  readonly items: readonly T[];
  readonly more: boolean;
}

/** Returns the page after `last`, or the first page. */
export type NextPage<T> = (last: T | undefined) => Promise<Page<T>>;

/** Prefetches the next page while the current one is consumed. */
export async function* paged<T>(next: NextPage<T>): AsyncGenerator<T, void> {
  let coming: Promise<Page<T>> | undefined = next(undefined);
  while (coming !== undefined) {
    const page: Page<T> = await coming;
    const last = page.items.at(-1);
    coming = page.more && last !== undefined ? next(last) : undefined;
    // A consumer that stops early never awaits the prefetched page.
    coming?.catch(() => {});
    yield* page.items;
  }
}

/** Yields, in order, one entry per source: its item of that key, or undefined. */
export async function* merged<T>(
  sources: readonly AsyncGenerator<T, void>[],
  compare: (a: T, b: T) => number,
): AsyncGenerator<readonly (T | undefined)[], void> {
  const heads = await Promise.all(sources.map(headOf));
  for (;;) {
    const least = heads.reduce(
      (least, head) =>
        head !== undefined && (least === undefined || compare(head, least) < 0) ? head : least,
      undefined,
    );
    if (least === undefined) return;
    const there = heads.map((head) => head !== undefined && compare(head, least) === 0);
    yield heads.map((head, at) => (there[at] === true ? head : undefined));
    await Promise.all(
      sources.map(async (source, at) => {
        if (there[at] === true) heads[at] = await headOf(source);
      }),
    );
  }
}

async function headOf<T>(source: AsyncGenerator<T, void>): Promise<T | undefined> {
  const step = await source.next();
  return step.done === true ? undefined : step.value;
}
