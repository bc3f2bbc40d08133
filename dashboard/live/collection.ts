/** A list that is loaded once for all components, and again when the cloud reports a change. */
import { type Signal, signal } from '@preact/signals';
import { useEffect } from 'preact/hooks';
import type { Problem } from '../api/http.ts';

/** Changes within this time share one request. Slow lists reload less often. */
const gatherMs = 250;
const restRatio = 2;

export interface Named {
  readonly id: string;
  readonly name: string;
}

export class Collection<T extends { readonly id: string }> {
  /** Undefined until the first load. */
  readonly items: Signal<readonly T[] | undefined> = signal(undefined);
  readonly problem: Signal<Problem | undefined> = signal(undefined);
  private readonly load: () => Promise<readonly T[]>;
  private readonly delayMs: number;
  private watchers = 0;
  private timer: ReturnType<typeof setTimeout> | undefined;
  private loading: Promise<void> | undefined;
  private isStale = true;
  private tookMs = 0;

  constructor(load: () => Promise<readonly T[]>, delayMs = gatherMs) {
    this.delayMs = delayMs;
    this.load = load;
    collections.add(this);
  }

  touch(): void {
    this.isStale = true;
    if (this.watchers === 0 || this.timer !== undefined) return;
    this.timer = setTimeout(
      () => {
        this.timer = undefined;
        // The last watcher may have gone, or the user logged out.
        if (this.watchers > 0) void this.refresh();
      },
      Math.max(this.delayMs, this.tookMs * restRatio),
    );
  }

  refresh(): Promise<void> {
    this.loading ??= this.fetch().finally(() => {
      this.loading = undefined;
      // A change was reported during the request.
      if (this.isStale) this.touch();
    });
    return this.loading;
  }

  /** The current items, for use outside rendering. */
  async get(): Promise<readonly T[]> {
    // A request in flight may predate the last change.
    if (this.loading !== undefined) await this.loading;
    if (this.isStale || this.items.value === undefined) await this.refresh();
    if (this.items.value === undefined) throw this.problem.value;
    return this.items.value;
  }

  nameOf(id: string): string | undefined {
    const item = this.items.peek()?.find((one) => one.id === id);
    return item && 'name' in item && typeof item.name === 'string' ? item.name : undefined;
  }

  get isWatched(): boolean {
    return this.watchers > 0;
  }

  watch(): () => void {
    this.watchers++;
    if (this.isStale) void this.refresh();
    return () => {
      this.watchers--;
    };
  }

  end(): void {
    clearTimeout(this.timer);
    collections.delete(this);
  }

  private async fetch(): Promise<void> {
    this.isStale = false;
    const startedMs = performance.now();
    try {
      this.items.value = await this.load();
      this.problem.value = undefined;
    } catch (error) {
      this.problem.value = error as Problem;
    }
    this.tookMs = performance.now() - startedMs;
  }
}

export interface Loading extends Pick<Collection<Named>, 'problem' | 'refresh'> {
  readonly items: { readonly value: unknown };
}

const collections = new Set<
  Pick<Collection<Named>, 'touch' | 'refresh' | 'isWatched' | 'nameOf'>
>();

/** The name of a resource that some page has loaded. */
export const knownName = (id: string): string | undefined =>
  [...collections].map((one) => one.nameOf(id)).find(Boolean);

/** Resolves when everything on the screen has been loaded again. */
export async function refreshWatched(): Promise<void> {
  touchAll();
  await Promise.all([...collections].filter((one) => one.isWatched).map((one) => one.refresh()));
}

export function touchAll(): void {
  for (const collection of collections) collection.touch();
}

export function useCollection<T extends { readonly id: string }>(
  collection: Collection<T>,
): readonly T[] | undefined {
  useEffect(() => collection.watch(), [collection]);
  return collection.items.value;
}
