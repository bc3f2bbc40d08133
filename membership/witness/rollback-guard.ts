/**
 * Keeps a machine's devices and its vote out of use until witnesses have vouched for them, and is
 * itself a witness of other machines.
 *
 *  1. The data folder and each device store a position, which advances after writes.
 *  2. The machine states its lineages to each witness that it reaches, and again after each change.
 *  3. The witness remembers the lineages, and answers with any position that they have lost.
 *  4. A subject opens when enough witnesses have answered (`awaited-witnesses.ts`).
 *  5. A subject that has lost a position closes, is marked for a refill, and resumes its lineage.
 *
 * The data folder is a witness of the machine's own devices, so one disk cannot be rolled back
 * unnoticed on a single machine either.
 *
 * A rollback goes unnoticed if the machine stopped within a second of its snapshot, or within a
 * minute for a device in the data folder of a single machine. The first of two members waits only
 * 1.5 s for its witness, and a storage node 10 s, because both must be able to start alone.
 */
import {
  backoffMs,
  type Clock,
  KeyedLocks,
  type Logger,
  messageOf,
  type Random,
  reportFailure,
  reportSuccess,
  type Timer,
  unlessLate,
  type WorkObservers,
} from '#common';
import { headOf, type Position } from '#common/time/lineage';
import type { TrackedDevice } from '#storage-node';
import { awaitedWitnesses } from './awaited-witnesses.ts';
import type { GuardState, GuardStore } from './guard-store.ts';
import { PacedTask } from './paced-task.ts';
import {
  folderSubject,
  PositionLedger,
  type Statement,
  type Testimony,
} from './position-ledger.ts';
import { Subject } from './subject.ts';

export interface GuardParts {
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
  readonly observers: WorkObservers;
  readonly store: GuardStore;
  /** Everything stays closed until `follow` names the witnesses. */
  readonly expectsWitnesses: boolean;
  /** The longest wait for the remaining witnesses, after one has answered. */
  readonly waitMs: number;
  /** How many of this machine's devices other replicas can refill at once. */
  refillableMax(): number;
}

export interface Witnesses {
  names(): readonly string[];
  /** For a machine that can serve alone: how long after `follow` it waits for the first answer. */
  patienceMs(): number | undefined;
  /** Whether to pass on what is known of this machine. */
  isHearsay(machine: string): boolean;
}

export interface AttachedDevice extends TrackedDevice {
  /** The device is on the data folder's file system, so a snapshot rolls both back together. */
  readonly isBesideFolder?: boolean;
}

interface Contact {
  readonly statements: PacedTask;
  /** The ledger's version that the witness has received. */
  toldVersion: number;
  failures: number;
  /** The first call to the witness has not ended. */
  isPending: boolean;
}

const advanceEveryMs = 1_000;
/**
 * Without a witness, and on the data folder's file system, only a copy of files can cause a
 * rollback.
 */
const loneAdvanceMs = 60_000;
/** Bounds what a snapshot of an idle cluster hides from a witness that goes away after it. */
const idleAdvanceMs = 60_000;
const ledgerEveryMs = 500;
/** A hung disk must not hold up the positions of the others. */
const writeMsMax = 500;
/** A write that ended after the device was opened again could undo a newer write. */
const detachMsMax = 10_000;
/** Machines that fail or are shut down together do not stop at the same instant. */
const companyMs = { crash: 10_000, shutdown: 300_000 };
const retry = { firstMs: 50, maxMs: 1_000 };
/** A witness that cannot store positions forgets them at its next start. */
const ledgerWork = { name: "storing of other machines' positions" };
/** The ledger's entry for this machine's own devices. */
const ownMachine = '';

export class RollbackGuard {
  /** The witness that knows another running machine under this machine's ID. */
  cloneWitness: string | undefined;
  private readonly parts: GuardParts;
  private readonly ledger: PositionLedger;
  private readonly folder: Subject;
  /** By subject key, including the folder. */
  private readonly subjects = new Map<string, Subject>();
  private readonly contacts = new Map<string, Contact>();
  private readonly leftMs = new Map<string, number>();
  private readonly listeners: (() => void)[] = [];
  private readonly timers = new Map<string, Timer>();
  private readonly saves = new KeyedLocks();
  private readonly advancing: PacedTask;
  private readonly remembering: PacedTask;
  /** What the next save writes. */
  private state: GuardState;
  private witnesses: Witnesses | undefined;
  private followedMs = 0;
  private firstHeardMs: number | undefined;
  private hasCurrentWitness = false;
  private hasServedOldState = false;
  private isTrusted = false;
  private isClosed = false;

  constructor(parts: GuardParts) {
    const { clock, observers, store } = parts;
    this.parts = parts;
    this.state = store.state;
    this.ledger = new PositionLedger(store.state.ledger);
    this.advancing = new PacedTask(clock, () => this.advance());
    this.remembering = new PacedTask(clock, async () => {
      await this.save({}).then(
        () => reportSuccess(observers, ledgerWork),
        (error: unknown) => reportFailure(observers, ledgerWork, error),
      );
      return ledgerEveryMs;
    });
    this.folder = this.add(folderSubject, folderSubject, {
      lineage: store.state.lineage,
      hold: async () => {},
      onNextWrite: async () => {},
      markRolledBack: async () => {
        this.state = { ...this.state, hasLostVotes: true, rollbacks: this.state.rollbacks + 1 };
      },
      save: (lineage) => this.save({ lineage, isCopy: false, ...this.company(companyMs.crash) }),
    });
    this.decide();
  }

  /** Whether this member may vote on the cluster record and on identity leases. */
  get hasVote(): boolean {
    return this.folder.isOpen && !this.state.hasLostVotes;
  }

  get hasLostVotes(): boolean {
    return this.folder.lost !== undefined || this.state.hasLostVotes;
  }

  get facts(): Pick<GuardState, 'isCopy' | 'rollbacks' | 'lastRollback'> {
    return this.state;
  }

  /** Set while the witnesses that have answered do not suffice. */
  get wait(): { readonly witnesses: readonly string[]; readonly leftMs: number } | undefined {
    const { folder, firstHeardMs, parts } = this;
    if (folder.hasOpened || folder.fate !== undefined || firstHeardMs === undefined)
      return undefined;
    const witnesses = this.awaited(folder);
    const leftMs = firstHeardMs + parts.waitMs - parts.clock.monotonicMs();
    return witnesses.length > 0 ? { witnesses, leftMs } : undefined;
  }

  get isOpen(): boolean {
    return this.subjects.values().every(({ isOpen }) => isOpen);
  }

  /** Called whenever the vote or the gates may have changed. */
  onChange(listener: () => void): void {
    this.listeners.push(listener);
  }

  /** Takes a device that is held. Resolves with the function that ends its tracking. */
  async attach(name: string, mark: string, device: AttachedDevice): Promise<() => Promise<void>> {
    const key = `${name}/${mark}`;
    const subject = this.add(key, name, device);
    const statement = { lineages: { [key]: device.lineage }, isVouched: false };
    this.judge(this.ledger.examine(ownMachine, statement), undefined);
    if (subject.lost !== undefined) await subject.update();
    this.decide();
    this.publish();
    await subject.gate;
    return async () => {
      if (this.subjects.get(key) === subject) this.subjects.delete(key);
      await unlessLate(this.parts.clock, detachMsMax, subject.updating ?? Promise.resolve());
    };
  }

  /** Must be called again when the witnesses or the patience have changed. */
  follow(witnesses: Witnesses): void {
    if (this.witnesses === undefined) this.followedMs = this.parts.clock.monotonicMs();
    this.witnesses = witnesses;
    this.decide();
  }

  /** A witness has become reachable. `call` must fail when its connection ends. */
  connect(witness: string, call: (statement: Statement) => Promise<Testimony>): void {
    this.disconnect(witness);
    if (this.isClosed) return;
    const statements = new PacedTask(this.parts.clock, () => this.tell(witness, contact, call));
    const contact: Contact = { statements, toldVersion: 0, failures: 0, isPending: true };
    this.contacts.set(witness, contact);
    statements.ask();
    this.noteWrite();
  }

  /** `machine` is the witness's entry in the ledger, which the others may now need. */
  disconnect(witness: string, machine?: string): void {
    const contact = this.contacts.get(witness);
    if (contact === undefined) return;
    void contact.statements.close();
    this.contacts.delete(witness);
    this.leftMs.set(witness, this.parts.clock.monotonicMs());
    if (machine !== undefined) this.ledger.touch(machine);
    // A machine that is reverted with its memory does not restart, but loses its connections.
    const mustAskAgain = this.contacts.size === 0 && this.witnesses?.patienceMs() === undefined;
    for (const subject of this.subjects.values()) {
      subject.endRun();
      if (mustAskAgain) subject.heard.clear();
    }
    this.after(`left ${witness}`, companyMs.crash, () => this.noteWrite());
    this.decide();
    this.noteWrite();
  }

  /** Acts as a witness of another machine. */
  examine(machine: string, statement: Statement): Testimony {
    const { ledger } = this;
    const { version } = ledger;
    const testimony = ledger.examine(machine, statement);
    ledger.learn(statement.hearsay ?? {});
    if (ledger.version === version) return testimony;
    this.remembering.ask();
    if (this.witnesses?.isHearsay(machine) === true) this.publish();
    return testimony;
  }

  /** The data folder has changed in a way that a rollback must not hide. */
  noteWrite(): void {
    this.folder.isDirty = true;
    this.advancing.ask();
  }

  /** The member again knows everything that it may have promised or accepted. */
  async regainVote(): Promise<void> {
    if (this.folder.lost !== undefined || !this.state.hasLostVotes) return;
    // If the write fails, the next start only learns the same again.
    const saved = this.save({ hasLostVotes: false });
    this.decide();
    await saved;
  }

  /**
   * Stops waiting for witnesses, at the operator's request. A device that is known to have been
   * rolled back is still refilled.
   */
  async trust(): Promise<void> {
    this.isTrusted = true;
    this.decide();
    await Promise.all([...this.subjects.values()].map(({ gate }) => gate));
    await this.regainVote();
  }

  async close(): Promise<void> {
    const company = this.company(companyMs.shutdown);
    this.isClosed = true;
    for (const timer of this.timers.values()) timer.cancel();
    for (const { statements } of this.contacts.values()) void statements.close();
    await Promise.all([this.advancing.close(), this.remembering.close()]);
    if (!this.folder.hasOpened) return;
    await this.save(company).catch((err: unknown) =>
      this.parts.log.warn({ err }, 'cannot store positions'),
    );
  }

  private add(key: string, name: string, state: AttachedDevice): Subject {
    const onWrite = () => {
      const isLone = !this.parts.expectsWitnesses && !this.witnesses?.names().length;
      if (state.isBesideFolder !== true || !isLone) this.noteWrite();
      else this.after(`write ${key}`, loneAdvanceMs, () => this.noteWrite());
    };
    const subject = new Subject({ ...this.parts, name, state, onWrite });
    this.subjects.set(key, subject);
    return subject;
  }

  private statement(): Statement {
    const lineages = [...this.subjects].map(([key, { lineage }]) => [key, lineage] as const);
    return { lineages: Object.fromEntries(lineages), isVouched: this.folder.hasOpened };
  }

  private publish(): void {
    for (const { statements } of this.contacts.values()) statements.ask();
  }

  /** Returns the pause before the next statement to this witness. */
  private async tell(
    witness: string,
    contact: Contact,
    call: (statement: Statement) => Promise<Testimony>,
  ): Promise<number> {
    const { ledger, witnesses, parts } = this;
    const { version } = ledger;
    const isHearsay = (machine: string) =>
      machine !== ownMachine && witnesses?.isHearsay(machine) === true;
    const subjects = [...this.subjects.values()];
    const hearsay = ledger.entries(contact.toldVersion, isHearsay);
    const testimony = await call({ ...this.statement(), hearsay }).catch((error: unknown) => {
      parts.log.debug({ witness }, messageOf(error));
    });
    if (this.contacts.get(witness) !== contact || this.isClosed) return 0;
    contact.isPending = false;
    // A machine that has served is the original, and waits for the clone to be stopped.
    if (testimony?.isClone === true && !this.folder.hasOpened) this.cloneWitness = witness;
    if (testimony === undefined || testimony.isClone === true) {
      this.decide();
      contact.statements.ask();
      return backoffMs(contact.failures++, retry);
    }
    contact.failures = 0;
    contact.toldVersion = version;
    this.judge(testimony, witness);
    for (const { heard } of subjects) heard.add(witness);
    this.hasCurrentWitness ||= testimony.isCurrent === true;
    this.firstHeardMs ??= parts.clock.monotonicMs();
    this.decide();
    return Object.keys(hearsay).length > 0 ? ledgerEveryMs : 0;
  }

  /** Invariant: only the current lineage decides, since a statement may have been overtaken. */
  private judge({ lost }: Testimony, witness: string | undefined): void {
    const found = new Map<Subject, Position | undefined>();
    for (const [key, subject] of this.subjects) {
      const position = subject.findLost(lost[key]);
      if (position !== undefined && subject.lost === undefined) found.set(subject, position);
    }
    // A snapshot of the machine includes its disks, whose writes the witness may have missed. A
    // folder without any position has only lost its file.
    if (found.has(this.folder) && headOf(this.folder.lineage) !== undefined) {
      for (const subject of this.subjects.values())
        if (!found.has(subject) && subject.lost === undefined) found.set(subject, undefined);
      this.ledger.distrust(ownMachine, (key) => !this.subjects.has(key));
    }
    if (found.size === 0) return;
    this.hasServedOldState ||= found.keys().some(({ hasOpened }) => hasOpened);
    for (const [subject, position] of found) subject.wentBack(this.fateOf(subject), position);
    const all = [...this.subjects.values()].filter(({ fate }) => fate !== undefined);
    const lastRollback = {
      atUs: this.parts.clock.nowUs(),
      ...(witness !== undefined && { witness }),
      subjects: all.map(({ name }) => name),
      kept: all.filter(({ fate }) => fate === 'kept').map(({ name }) => name),
      isLate: this.hasServedOldState,
    };
    this.state = { ...this.state, lastRollback };
    this.parts.log.error(lastRollback, 'this machine went back to an earlier state');
    this.noteWrite();
  }

  private fateOf(subject: Subject): 'refilled' | 'kept' {
    const others = [...this.subjects.values()].filter(
      (one) => one !== subject && one !== this.folder && one.fate === 'refilled',
    );
    const isRefillable = subject === this.folder || others.length < this.parts.refillableMax();
    return isRefillable ? 'refilled' : 'kept';
  }

  private decide(): void {
    if (this.isClosed) return;
    for (const subject of this.subjects.values()) {
      const isOpen = subject.lost === undefined && this.isVouched(subject);
      if (isOpen && !subject.isOpen) this.advancing.ask();
      subject.setOpen(isOpen);
    }
    for (const listener of this.listeners) listener();
  }

  private isVouched(subject: Subject): boolean {
    const { witnesses, parts, firstHeardMs = 0 } = this;
    if (this.cloneWitness !== undefined) return false;
    if (witnesses === undefined) return !parts.expectsWitnesses;
    if (witnesses.names().length === 0 || this.isTrusted) return true;
    const patienceMs = witnesses.patienceMs();
    if (subject.isOpen && (subject.heard.size > 0 || patienceMs !== undefined)) return true;
    if (subject.heard.size === 0)
      return patienceMs !== undefined && this.hasPassed('patience', this.followedMs + patienceMs);
    // A pending answer may still report a lost position.
    if (this.contacts.values().some(({ isPending }) => isPending)) return false;
    if (this.folder.hasOpened || this.folder.fate !== undefined) return true;
    return (
      this.awaited(subject).length === 0 || this.hasPassed('wait', firstHeardMs + parts.waitMs)
    );
  }

  private awaited({ heard }: Subject): readonly string[] {
    const { state, hasCurrentWitness } = this;
    const all = this.witnesses?.names() ?? [];
    return awaitedWitnesses({ ...state, all, heard, hasCurrentWitness });
  }

  private hasPassed(name: string, deadlineMs: number): boolean {
    const leftMs = deadlineMs - this.parts.clock.monotonicMs();
    if (leftMs > 0) this.after(name, leftMs, () => this.decide());
    return leftMs <= 0;
  }

  /** The devices come first, so that the folder stores their new positions. */
  private async advance(): Promise<number> {
    const { folder, parts } = this;
    const update = async (subject: Subject) => {
      if (subject.updating !== undefined) return;
      const updated = subject.update().then(() => true);
      if ((await unlessLate(parts.clock, writeMsMax, updated)) === undefined)
        void updated.then(() => this.advancing.ask());
    };
    await Promise.all([...this.subjects.values()].filter((one) => one !== folder).map(update));
    const { [folderSubject]: _, ...lineages } = this.statement().lineages;
    const { version } = this.ledger;
    this.ledger.examine(ownMachine, { lineages, isVouched: true });
    folder.isDirty ||= this.ledger.version !== version;
    await update(folder);
    // The operator's word covers one start, and not a later loss of all contacts.
    if (this.contacts.size > 0) this.isTrusted = false;
    this.decide();
    this.publish();
    if (this.subjects.values().some(({ lost }) => lost !== undefined)) this.advancing.ask();
    if (this.contacts.size > 0) this.after('idle', idleAdvanceMs, () => this.noteWrite());
    return advanceEveryMs;
  }

  /**
   * A machine that is alone acknowledges nothing, so its last list of witnesses in contact stays
   * valid.
   */
  private company(withinMs: number): Partial<GuardState> {
    const sinceMs = this.parts.clock.monotonicMs() - withinMs;
    const recent = [...this.leftMs].flatMap(([name, atMs]) => (atMs > sinceMs ? name : []));
    const company = [...new Set([...this.contacts.keys(), ...recent])];
    return company.length > 0 ? { company } : {};
  }

  private save(change: Partial<GuardState>): Promise<void> {
    this.state = { ...this.state, ...change };
    return this.saves.within('', () =>
      this.parts.store.save({ ...this.state, ledger: this.ledger.entries() }),
    );
  }

  private after(name: string, delayMs: number, run: () => void): void {
    this.timers.get(name)?.cancel();
    if (!this.isClosed) this.timers.set(name, this.parts.clock.after(delayMs, run));
  }
}
