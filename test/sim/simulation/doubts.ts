/**
 * Doubt just where it counts: a row is written, and whoever asked for it never hears so, nor anything else about that row for a while. Everything besides goes
 * on as usual, so what is done after a doubtful answer is done at once, and few know of more than one.
 */
import type { Random, VirtualClock } from '#common';
import type { RowKey } from '#wire';
import type { Network } from './network.ts';

export interface DoubtParts {
  readonly time: VirtualClock;
  readonly random: Random;
  readonly network: Network;
  readonly note: (what: string) => void;
}

/** A change of a row is given up when first its write and then the question what became of it had no answer in time, which takes 10 seconds. */
const shortestMs = 6_000;

const isSame = (a: RowKey, b: RowKey) =>
  a.table === b.table && a.partition === b.partition && a.sort === b.sort;

export class Doubts {
  private readonly parts: DoubtParts;

  constructor(parts: DoubtParts) {
    this.parts = parts;
  }

  /** About the next of these rows that this process writes. Returns how to call it off when none was written. */
  await(by: string, isAbout: (row: RowKey) => boolean): () => void {
    return this.onWrite(by, isAbout, (row) => this.begin(by, row));
  }

  /** The same, but that write reaches the devices only after `forMs`. `onSent` is called when it has left. */
  awaitLate(
    by: string,
    isAbout: (row: RowKey) => boolean,
    forMs: number,
    onSent: () => void,
  ): () => void {
    const { time, network, note } = this.parts;
    return this.onWrite(by, isAbout, (row) => {
      note(
        `what ${by} writes to ${row.table} ${row.partition} ${row.sort} arrives ${Math.round(forMs)} ms late`,
      );
      const held = { by, forMs, isAbout: (other: RowKey) => isSame(row, other) };
      network.held.add(held);
      time.after(0, () => {
        network.held.delete(held);
        onSent();
      });
    });
  }

  private onWrite(
    by: string,
    isAbout: (row: RowKey) => boolean,
    act: (row: RowKey) => void,
  ): () => void {
    const { traps } = this.parts.network;
    const spring = (row: RowKey | undefined) => {
      if (row !== undefined) act(row);
    };
    const trap = { at: by, what: 'accept-row', when: 'send', isAbout, spring } as const;
    traps.add(trap);
    return () => void traps.delete(trap);
  }

  private begin(by: string, row: RowKey): void {
    const { time, random, network, note } = this.parts;
    note(`${by} hears nothing about ${row.table} ${row.partition} ${row.sort}`);
    const unheard = { by, isAbout: (other: RowKey) => isSame(row, other) };
    network.unheard.add(unheard);
    time.after(shortestMs * (1 + random.unit()), () => network.unheard.delete(unheard));
  }
}
