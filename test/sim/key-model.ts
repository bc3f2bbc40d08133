/** A model of which names exist during concurrent writes. Each name has one writer. */
import { expect } from 'vitest';
import type { Clock } from '#common';

interface Entry {
  text: string | undefined;
  /** Whether a change is in progress. `changedMs` is when the last one ended. */
  changing: boolean;
  changedMs: number;
}

export class KeyModel {
  private readonly clock: Clock;
  private readonly entries = new Map<string, Entry>();

  constructor(clock: Clock) {
    this.clock = clock;
  }

  isThere(name: string): boolean {
    return this.entries.get(name)?.text !== undefined;
  }

  textOf(name: string): string | undefined {
    return this.entries.get(name)?.text;
  }

  get count(): number {
    return [...this.entries.values()].filter(({ text }) => text !== undefined).length;
  }

  async change(
    name: string,
    next: Buffer | undefined,
    work: () => Promise<unknown>,
  ): Promise<void> {
    const entry = this.entries.get(name) ?? { text: undefined, changing: false, changedMs: 0 };
    this.entries.set(name, entry);
    entry.changing = true;
    await work();
    entry.text = next?.toString();
    entry.changing = false;
    entry.changedMs = this.clock.monotonicMs();
  }

  /** A listing must match every name that did not change while it ran. */
  beginListing(): { check(seen: readonly string[], delimiter: string | undefined): void } {
    const startMs = this.clock.monotonicMs();
    const changing = new Set(
      [...this.entries].flatMap(([name, entry]) => (entry.changing ? [name] : [])),
    );
    return {
      check: (seen, delimiter) => {
        const lineOf = (name: string) =>
          delimiter === undefined ? name : name.slice(0, name.indexOf(delimiter) + 1);
        const sure = new Set<string>();
        const possible = new Set<string>();
        for (const [name, entry] of this.entries) {
          const isSettled = !entry.changing && !changing.has(name) && entry.changedMs < startMs;
          if (!isSettled || entry.text !== undefined) possible.add(lineOf(name));
          if (isSettled && entry.text !== undefined) sure.add(lineOf(name));
        }
        const shown = new Set(seen);
        expect([...sure].filter((line) => !shown.has(line))).toEqual([]);
        expect(seen.filter((line) => !possible.has(line))).toEqual([]);
      },
    };
  }
}
