/** What clients did to one name of one container, and what they were told. */
import { gravestoneLifeMs } from '../../../objects/versions/gravestones.ts';
import { findViolation, type Operation, type Value } from '../../support/linearizability.ts';
import type { Verdicts } from '../simulation/verdicts.ts';
import type { Box } from './box.ts';
import {
  deletes,
  type Entry,
  leadsTo,
  type Mode,
  setsMode,
  shows,
  stateText,
  withoutMarker,
  writtenUnder,
  writtenWithoutVersions,
} from './versions-model.ts';

const operationsMax = 30;
/** Of so many at once each order may make another list of versions. */
const inFlightMax = 4;
/** What rules may do at any time, and so often. */
const expiry: Operation = {
  ...{ startMs: 0, endMs: Number.POSITIVE_INFINITY, mayVanish: true, told: 'expires, perhaps' },
  apply: deletes(-1),
};
const expiries = [expiry, expiry, expiry];
/** With more changes of which nobody was told, the search for an order would not end. */
const openMax = 3;
/** A second or two. */
const stepsMax = 20_000;
/** From the beginning of a deletion, whose process may stand still before it writes the gravestone. */
const lingerMs = 1.5 * gravestoneLifeMs;

export class ObjectName {
  readonly box: Box;
  readonly name: string;
  /** Rules delete it when it is old. */
  readonly mayExpire: boolean;
  settled: Value;
  /** Versions by the ids that clients were told. */
  readonly writes = new Map<string, number>();
  history: Operation[] = [];
  /** How versions were kept when a change began. */
  readonly begunUnder = new WeakMap<Operation['apply'], Mode>();
  /** Deletions of a version: one that failed may take effect while its gravestone lasts, also after a look at everything. */
  readonly lingering = new WeakSet<Operation['apply']>();
  changes = 0;
  inFlight = 0;
  /** Somebody does not hear what becomes of a change, and is not joined by others. */
  isInDoubt = false;

  constructor(box: Box, name: string) {
    this.box = box;
    this.name = name;
    this.mayExpire = name.startsWith('old/');
    this.settled = stateText({ mode: box.mode, entries: [] });
  }

  noteId(versionId: string | undefined, write: number): void {
    if (versionId !== undefined && versionId !== 'null') this.writes.set(versionId, write);
  }

  get isFull(): boolean {
    if (this.inFlight >= inFlightMax || this.isInDoubt) return true;
    return this.history.length >= operationsMax || this.openChanges >= openMax;
  }

  get openChanges(): number {
    return this.history.filter(({ mayVanish }) => mayVanish).length;
  }

  /** What is there after everything has healed. */
  settle(atMs: number, entries: readonly Entry[], verdicts: Verdicts): string | undefined {
    const seen = { mode: this.box.mode, entries };
    const last: Operation = {
      ...{ startMs: atMs, endMs: atMs, mayVanish: false, told: `in the end ${stateText(seen)}` },
      apply: shows(seen),
    };
    const all = [...this.history, ...(this.mayExpire ? expiries : []), last];
    const before = this.settled;
    this.history = this.history.filter(
      (one) => one.mayVanish && this.lingering.has(one.apply) && one.startMs > atMs - lingerMs,
    );
    this.settled = stateText(seen);
    // Nearly always there is an order, and what is there in the end leads to it. Only when none was found that way all others are tried.
    const isOnTheWay = leadsTo(entries);
    const search = (history: readonly Operation[]) =>
      findViolation(history, before, { isOnTheWay, stepsMax }) &&
      findViolation(history, before, { stepsMax });
    let order = search(all);
    for (const late of all.filter(({ mayVanish }) => mayVanish))
      for (const apply of this.otherOutcomes(late))
        if (Array.isArray(order))
          order = search(all.map((one) => (one === late ? { ...late, apply } : one)));
    if (verdicts.isFine(order)) return undefined;
    const told = all
      .toSorted((a, b) => a.startMs - b.startMs)
      .map((one) => `${one.startMs.toFixed(0)}…${one.endMs.toFixed(0)} ${one.told}`);
    return `${this.box.name}/${this.name} was ${before}: ${told.join('; ')}`;
  }

  /** What else a change may have done of which nobody was told. */
  private otherOutcomes({ apply }: Operation): readonly Operation['apply'][] {
    const mode = this.begunUnder.get(apply);
    return [
      ...(mode === undefined ? [] : [writtenUnder(mode, apply)]),
      ...(mode === 'off' ? [writtenWithoutVersions(apply)] : []),
      withoutMarker(apply),
    ];
  }

  noteMode(operation: Pick<Operation, 'startMs' | 'endMs' | 'mayVanish'>): void {
    const { mode } = this.box;
    this.history.push({ ...operation, told: `versions ${mode}`, apply: setsMode(mode) });
  }
}
