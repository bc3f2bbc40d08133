/**
 * Injects unknown outcomes: a row is written, but its writer gets no replies about it for a while.
 * Other traffic is unaffected, so the code that handles the timeout runs immediately.
 */

import type { RowKey } from '#wire';
import type { FaultParts } from './faults.ts';

type UnknownOutcomeParts = Pick<FaultParts, 'time' | 'random' | 'network' | 'note'>;

/** A row change fails after 10 seconds, once its write and its follow-up read time out. */
const shortestMs = 6_000;

const isSame = (a: RowKey, b: RowKey) =>
  a.table === b.table && a.partition === b.partition && a.sort === b.sort;

export class UnknownOutcomes {
  private readonly parts: UnknownOutcomeParts;

  constructor(parts: UnknownOutcomeParts) {
    this.parts = parts;
  }

  /** Affects the next matching row that process `by` writes. Returns a function to cancel. */
  await(by: string, isAbout: (row: RowKey) => boolean): () => void {
    return this.onWrite(by, isAbout, (row) => this.begin(by, row));
  }

  /** Delays that write by `forMs` instead. `onSent` is called when it has been sent. */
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
