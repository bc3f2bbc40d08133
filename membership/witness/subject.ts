/** A device or a data folder that has a position: its gate, and the writes of its lineage. */
import { type Logger, type Random, randomHex } from '#common';
import {
  advance,
  headOf,
  includes,
  type Lineage,
  type Position,
  resumeAfter,
} from '#common/time/lineage';
import type { TrackedDevice } from '#storage-node';

export interface SubjectParts {
  readonly name: string;
  /** The device is held when the subject is created. */
  readonly state: TrackedDevice;
  readonly random: Random;
  readonly log: Logger;
  onWrite(): void;
}

export class Subject {
  readonly name: string;
  /** The witnesses that have answered since the gate closed. */
  readonly heard = new Set<string>();
  /** Invariant: `lineage` changes only after the new lineage is durable. */
  lineage: Lineage;
  isOpen = false;
  hasOpened = false;
  isDirty = true;
  /** A position that the subject has lost. The subject stays closed until that is dealt with. */
  lost: Position | undefined;
  /** Set by the subject's first rollback in this process. `kept`: the subject stayed in service. */
  fate: 'refilled' | 'kept' | undefined;
  /** Settles when the gate is as `isOpen` says. */
  gate: Promise<void> = Promise.resolve();
  /** The write in progress. */
  updating: Promise<void> | undefined;
  private readonly parts: SubjectParts;
  private run: string | undefined;
  private isFailing = false;

  constructor(parts: SubjectParts) {
    this.parts = parts;
    this.name = parts.name;
    this.lineage = parts.state.lineage;
  }

  /** A process whose memory was rolled back must not continue the run that its witnesses know. */
  endRun(): void {
    this.run = undefined;
    this.isDirty = true;
  }

  setOpen(isOpen: boolean): void {
    if (isOpen === this.isOpen) return;
    const { state, log } = this.parts;
    this.isOpen = isOpen;
    this.hasOpened ||= isOpen;
    // Calls to the workers could overtake each other.
    this.gate = this.gate
      .then(() => state.hold(!isOpen))
      .catch((err: unknown) => log.error({ err, subject: this.name }, 'cannot hold a device'));
  }

  /** The highest of these positions that the subject has lost. */
  findLost(positions: readonly Position[] = []): Position | undefined {
    return positions.find((position) => !includes(this.lineage, position));
  }

  /** Without `lost`, everything after the subject's last position counts as lost. */
  wentBack(fate: 'refilled' | 'kept', lost?: Position): void {
    this.lost = lost ?? { run: '', count: headOf(this.lineage)?.count ?? 0 };
    this.fate = fate;
    this.setOpen(false);
  }

  /** Stores the next position, or deals with a rollback. A failure is retried by the next call. */
  update(): Promise<void> {
    const isDue = this.lost !== undefined || (this.isOpen && this.isDirty);
    if (!isDue) return Promise.resolve();
    this.updating ??= this.write()
      .catch((err: unknown) => {
        if (!this.isFailing)
          this.parts.log.warn({ err, subject: this.name }, 'cannot store a position');
        this.isFailing = true;
        this.isDirty = true;
      })
      .finally(() => {
        this.updating = undefined;
      });
    return this.updating;
  }

  private async write(): Promise<void> {
    const { state, random } = this.parts;
    const { lost } = this;
    if (lost !== undefined) this.endRun();
    this.isDirty = false;
    this.run ??= randomHex(random, 8);
    const { run, lineage } = this;
    await state.onNextWrite(() => {
      this.isDirty = true;
      this.parts.onWrite();
    });
    // The mark comes first: no witness objects to the lineage that follows.
    if (lost !== undefined && this.fate === 'refilled')
      await this.gate.then(() => state.markRolledBack());
    const next = lost === undefined ? advance(lineage, run) : resumeAfter(lineage, lost, run);
    await state.save(next);
    this.lineage = next;
    this.isFailing = false;
    if (lost !== undefined && this.lost !== undefined) this.lost = this.findLost([this.lost]);
  }
}
