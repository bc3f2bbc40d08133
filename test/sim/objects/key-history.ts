/** The history of requests for one key, and its linearizability check. */
import { findViolation, type Operation, type Value } from '../../storm/linearizability.ts';
import type { Verdicts } from '../simulation/verdicts.ts';
import type { ModelContainer } from './model-container.ts';
import { type Entry, leadsTo, setsMode, shows, stateText } from './versions-model.ts';

const operationsMax = 30;
/** Each order of concurrent requests may produce a different list of versions. */
const inFlightMax = 4;
/** More unknown outcomes would make the linearizability search intractable. */
const openMax = 3;
/** The search's step limit, which takes a second or two. */
const stepsMax = 20_000;

export class KeyHistory<Box extends Pick<ModelContainer, 'name' | 'mode'> = ModelContainer> {
  readonly box: Box;
  readonly name: string;
  settled: Value;
  /** Writes by the version IDs that clients received. */
  readonly writes = new Map<string, number>();
  /** The writes that are delete markers. */
  readonly markers = new Set<number>();
  history: Operation[] = [];
  changes = 0;
  inFlight = 0;
  /** Set while a client's replies are being dropped. Other clients then skip the key. */
  isInDoubt = false;

  constructor(box: Box, name: string) {
    this.box = box;
    this.name = name;
    this.settled = stateText({ mode: box.mode, entries: [] });
  }

  noteId(versionId: string | undefined, write: number): void {
    if (versionId !== undefined && versionId !== 'null') this.writes.set(versionId, write);
  }

  noteMarker(versionId: string | undefined, write: number): void {
    this.markers.add(write);
    this.noteId(versionId, write);
  }

  get isFull(): boolean {
    if (this.inFlight >= inFlightMax || this.isInDoubt) return true;
    return this.history.length >= operationsMax || this.openChanges >= openMax;
  }

  get openChanges(): number {
    return this.history.filter(({ mayVanish }) => mayVanish).length;
  }

  /** Checks the history against the final state after recovery, and starts a new one. */
  settle(atMs: number, entries: readonly Entry[], verdicts: Verdicts): string | undefined {
    const seen = { mode: this.box.mode, entries };
    const last: Operation = {
      startMs: atMs,
      endMs: atMs,
      mayVanish: false,
      told: `in the end ${stateText(seen)}`,
      apply: shows(seen),
    };
    const all = [...this.history, last];
    const before = this.settled;
    this.history = [];
    this.settled = stateText(seen);
    // A search pruned by the final state nearly always succeeds. Otherwise try all orders.
    const isOnTheWay = leadsTo(entries);
    const order =
      findViolation(all, before, { isOnTheWay, stepsMax }) &&
      findViolation(all, before, { stepsMax });
    if (verdicts.isFine(order)) return undefined;
    const told = all
      .toSorted((a, b) => a.startMs - b.startMs)
      .map((one) => `${one.startMs.toFixed(0)}…${one.endMs.toFixed(0)} ${one.told}`);
    return `${this.box.name}/${this.name} was ${before}: ${told.join('; ')}`;
  }

  noteMode(operation: Pick<Operation, 'startMs' | 'endMs' | 'mayVanish'>): void {
    const { mode } = this.box;
    this.history.push({ ...operation, told: `versions ${mode}`, apply: setsMode(mode) });
  }
}
