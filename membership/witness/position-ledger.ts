/**
 * What a witness remembers of other machines, and how it compares their statements with that
 * memory.
 */
import { isDeepStrictEqual } from 'node:util';
import {
  headOf,
  includes,
  type Lineage,
  mergePositions,
  type Position,
} from '#common/time/lineage';

/** By subject: `folder`, or a device's name and its disk's mark, as in `d4/9f…`. */
export type Lineages = Readonly<Record<string, Lineage>>;
export type Positions = Readonly<Record<string, readonly Position[]>>;
/** By machine: a member's ID, or a storage node's name after `node/`. */
export type LedgerEntries = Readonly<Record<string, Positions>>;

export const folderSubject = 'folder';

/** A machine's account of itself. */
export interface Statement {
  readonly lineages: Lineages;
  /** Until then the witness only compares, since the machine may be a clone or an old copy. */
  readonly isVouched: boolean;
  /** What the machine remembers of machines that the witness may not reach. */
  readonly hearsay?: LedgerEntries;
}

export interface Testimony {
  /** The positions that the statement lacks. They may also be newer than the statement. */
  readonly lost: Positions;
  /** The witness already knew the last position of the data folder. */
  readonly isCurrent?: boolean;
  /** The statement was ignored, because another machine answers under its ID. */
  readonly isClone?: boolean;
}

export class PositionLedger {
  /** Rises with each change. */
  version = 1;
  private readonly machines = new Map<string, { positions: Positions; version: number }>();

  constructor(entries: LedgerEntries) {
    for (const [machine, positions] of Object.entries(entries))
      this.machines.set(machine, { positions, version: this.version });
  }

  /**
   * Invariant: a position is replaced only by the head of a lineage that includes that position.
   */
  examine(machine: string, { lineages, isVouched }: Statement): Testimony {
    const known = this.machines.get(machine)?.positions ?? {};
    const lost: Record<string, Position[]> = {};
    const names = new Set(Object.keys(lineages).map(nameOf));
    // A subject of the same name with another mark is a disk that was replaced.
    const next = Object.fromEntries(
      Object.entries(known).filter(([key]) => key in lineages || !names.has(nameOf(key))),
    );
    for (const [subject, lineage] of Object.entries(lineages)) {
      const missing = (known[subject] ?? []).filter((position) => !includes(lineage, position));
      const head = headOf(lineage);
      if (missing.length > 0) lost[subject] = missing;
      else if (head !== undefined) next[subject] = [head];
    }
    if (isVouched) this.set(machine, next);
    const head = lineages[folderSubject]?.runs.at(-1);
    const isCurrent = (known[folderSubject] ?? []).some((one) => isDeepStrictEqual(one, head));
    return { lost, isCurrent };
  }

  learn(hearsay: LedgerEntries): void {
    for (const [machine, heard] of Object.entries(hearsay)) {
      const next = { ...this.machines.get(machine)?.positions };
      for (const [subject, positions] of Object.entries(heard))
        next[subject] = mergePositions(next[subject] ?? [], positions);
      this.set(machine, next);
    }
  }

  /**
   * Adds a position that no lineage has, so these subjects will be found to have been rolled back.
   */
  distrust(machine: string, isMeant: (subject: string) => boolean): void {
    for (const [subject, [last]] of Object.entries(this.machines.get(machine)?.positions ?? {}))
      if (last !== undefined && isMeant(subject))
        this.learn({ [machine]: { [subject]: [{ run: '', count: last.count }] } });
  }

  /** Makes the machine's entry count as changed. */
  touch(machine: string): void {
    const entry = this.machines.get(machine);
    if (entry !== undefined) entry.version = ++this.version;
  }

  entries(changedAfter = 0, isWanted: (machine: string) => boolean = () => true): LedgerEntries {
    return Object.fromEntries(
      [...this.machines]
        .filter(([machine, { version }]) => version > changedAfter && isWanted(machine))
        .map(([machine, { positions }]) => [machine, positions]),
    );
  }

  private set(machine: string, positions: Positions): void {
    if (isDeepStrictEqual(this.machines.get(machine)?.positions ?? {}, positions)) return;
    this.machines.set(machine, { positions, version: ++this.version });
  }
}

const nameOf = (subject: string): string => subject.replace(/\/.*/, '');
