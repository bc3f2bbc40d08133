/**
 * Verifies what users have stored: in the background when there is a reason, and for the operator.
 * It repairs what is lost from other copies. It keeps the remaining findings, and retries and
 * judges each again until the item has been repaired, replaced or deleted.
 */

import { type BackgroundWork, Failure, Gate, type RoundProgress, type StepOutcome } from '#common';
import type { ContainerName } from '#objects';
import type { CursorStore } from '../devices/cursor.ts';
import type { ReplicatorSettings } from '../settings.ts';
import { atStart, type Batch, Checker, type CheckerParts, type CheckOptions } from './checker.ts';
import { afterRepair, describe } from './describe.ts';
import {
  type Counts,
  countDamage,
  type Damage,
  type Finding,
  keyOf,
  type Repair,
  type Subject,
  type VerificationStatus,
} from './findings.ts';
import { forecastLoss } from './forecast.ts';
import {
  type Entry,
  emptyLedger,
  type Ledger,
  loadLedger,
  type Run,
  saveLedger,
} from './ledger.ts';
import { Pace } from './pace.ts';
import type { KeyFilter } from './partition-keys.ts';
import { Repairer, type RepairParts } from './repair/repairer.ts';
import type { Scope } from './walk.ts';

export interface VerifierParts extends CheckerParts, RepairParts {
  readonly cursors: CursorStore;
  readonly settings: CheckerParts['settings'] &
    Pick<ReplicatorSettings, 'enabled' | 'irreparableMax'>;
  /** Changes with each upgrade. */
  readonly program: string;
  /** Changes with each completed step of a ring change. */
  ringName(): string;
  /** Names what repair and reads have found amiss. A new name is a reason for a check. */
  suspicions(): readonly string[];
  /** Tells the coordinator, if it is another process, that data is lost. */
  raiseSuspicion(): void;
  /** While true, another process is the coordinator. */
  isPaused(): boolean;
}

export interface VerifyRequest extends Scope {
  readonly deep?: boolean | undefined;
  readonly assumeLost?: boolean | undefined;
  /** The `next` of the page before. */
  readonly after?: Run | undefined;
}

export interface VerifyPage {
  readonly findings: readonly Finding[];
  /** Absent from a member of release 0.7. */
  readonly repairs?: readonly Repair[];
  /** The counts since the first page. */
  readonly counts: Counts;
  readonly next: Run | undefined;
}

const shownMax = 20;
const repairShownMs = 7 * 86_400_000;
const shownRangesMax = 8;
const promptMs = 10_000;
const saveEveryMs = 30_000;

export class Verifier implements BackgroundWork {
  readonly name = 'verification';
  private readonly parts: VerifierParts;
  private readonly checker: Checker;
  private readonly repairer: Repairer;
  private readonly pace: Pace;
  private readonly saves = new Gate({ name: 'verification', inFlightMax: 1, waitingMax: 1000 });
  private ledger: Ledger = emptyLedger();
  private suspicions: ReadonlySet<string> = new Set();
  private savedMs = Number.NEGATIVE_INFINITY;

  static async open(parts: VerifierParts): Promise<Verifier> {
    const verifier = new Verifier(parts);
    const ledger = await loadLedger(parts.cursors);
    // A small store is checked at every start, since its disks may have been tampered with.
    if (ledger.program !== parts.program || Pace.isCheap(ledger.last)) ledger.causes += 1;
    verifier.ledger = { ...ledger, program: parts.program };
    return verifier;
  }

  private constructor(parts: VerifierParts) {
    this.parts = parts;
    this.checker = new Checker(parts);
    this.repairer = new Repairer(parts, this.checker);
    this.pace = new Pace(parts.clock);
  }

  /** A process that is not the coordinator follows no findings, and so knows nothing. */
  status(): VerificationStatus {
    const { last, run, lost, unlisted, lossCause, causes } = this.parts.isPaused()
      ? emptyLedger()
      : this.ledger;
    const sinceMs = this.parts.clock.nowUs() / 1000 - repairShownMs;
    const repairs =
      this.ledger.repairs?.filter((one) => Date.parse(one.repairedAt) > sinceMs) ?? [];
    const count = lost.length + unlisted;
    const isKnown = count > 0 || (last !== undefined && lossCause === undefined);
    const waiting = last?.causes === causes ? 'current' : 'due';
    return {
      state: this.parts.settings.enabled ? (run === undefined ? waiting : 'running') : 'off',
      completedAt: last === undefined ? null : new Date(last.endedUs / 1000).toISOString(),
      lost: isKnown ? count : null,
      unavailable: last?.counts.unavailable ?? null,
      isLossUnchecked: lossCause !== undefined,
      findings: lost.slice(0, shownMax).map(({ finding }) => finding),
      ...(repairs.length > 0 && { repairs }),
    };
  }

  /** One batch of the operator's check. */
  async verify(request: VerifyRequest, onRead: (bytes: number) => void): Promise<VerifyPage> {
    const { name, projectId, account, deep, assumeLost, after = this.newRun() } = request;
    const { run, batch, repairs } = await this.advance(after, {
      scope: { name, projectId, account },
      isForced: true,
      depth: deep === true ? 'bytes' : 'files',
      namesDegraded: assumeLost !== true,
      assumedLost: assumeLost === true ? new Set() : undefined,
      onRead,
    });
    const { counts, damage, isDone } = batch;
    if (
      isDone &&
      name !== undefined &&
      counts.buckets + counts.volumes + counts.unavailable === 0
    ) {
      const message = `No bucket or volume is named ${name}. See \`pileus bucket list\` and \`pileus volume list\``;
      throw new Failure('missing', 'nothing-to-verify', message);
    }
    const findings = await describe(damage, this.parts.names);
    const next = isDone ? undefined : run;
    if (assumeLost === true) return { findings: findings.map(afterRepair), counts, next };
    const isWhole = name === undefined && projectId === undefined;
    await this.recordRequested({ run, batch, findings, isWhole });
    return { findings, repairs, counts, next };
  }

  /**
   * Reads and repairs all data of a bucket. Returns the first item that is still not known to be
   * readable. The quick pass keeps a check that is repeated from reading up to a known loss.
   */
  async findUnreadable({ account, name }: ContainerName, signal: AbortSignal) {
    for (const deep of [false, true]) {
      let after: Run | undefined;
      do {
        signal.throwIfAborted();
        const page = await this.verify({ account, name, deep, after }, () => undefined);
        // Segments are objects of their own, and their container may have no copy here.
        const found = page.findings.find(
          ({ state, lacks }) => state !== 'degraded' && lacks !== 'segment',
        );
        if (found !== undefined) return `${found.what} is ${found.state}`;
        after = page.next;
      } while (after !== undefined);
    }
    return undefined;
  }

  /** What would be lost without the devices that are away, and without the given devices. */
  forecast(devices: ReadonlySet<number>): Promise<string[]> {
    return forecastLoss({ ...this.parts, checker: this.checker }, devices);
  }

  partitionKeys(isWanted: KeyFilter): ReturnType<Checker['partitionKeys']> {
    return this.checker.partitionKeys(isWanted);
  }

  /** Starts a check at once. Until it ends, nothing is known to be intact. */
  async noteAcceptedLoss(): Promise<void> {
    const { ledger } = this;
    ledger.lossCause = ++ledger.causes;
    ledger.run = undefined;
    this.pace.hurry();
    await this.save();
  }

  async step(signal: AbortSignal): Promise<StepOutcome> {
    const { ledger, pace } = this;
    this.noteCauses();
    if (ledger.lost.length > 0) await pace.whenRecheckIsDue(() => this.recheck(signal));
    if (!this.parts.settings.enabled) return 'idle';
    if (ledger.run === undefined && !pace.isDue(ledger)) return 'idle';
    const from = ledger.run ?? this.newRun();
    ledger.run = from;
    const options = { scope: {}, depth: 'index', namesDegraded: false, signal } as const;
    const { run, batch } = await this.advance(from, {
      ...options,
      skipsSegments: !this.countsSegments,
      isForced: false,
    });
    const lost = batch.damage.filter(({ state }) => state === 'lost');
    const hasNews = this.record(lost, await describe(lost, this.parts.names), run);
    if (hasNews) pace.noteNews();
    // An accepted loss, or the operator's own check, has superseded this check.
    if (ledger.run !== from) return 'busy';
    ledger.run = run;
    if (batch.isDone) this.complete(run);
    const isSaveDue = this.parts.clock.monotonicMs() - this.savedMs >= saveEveryMs;
    if (batch.isDone || hasNews || isSaveDue) await this.save();
    if (batch.isDone) return 'idle';
    // A short pause, in place of the usual pause in proportion to the work.
    return run.workMs < promptMs || ledger.lossCause !== undefined ? 'throttled' : 'busy';
  }

  progress(): RoundProgress | undefined {
    const { run, last } = this.ledger;
    return run && { done: run.counts.objects, total: last?.counts.objects, unit: 'objects' };
  }

  /** Call regularly while another process is the coordinator, which may find other damage. */
  standBy(): void {
    if (!this.pace.hasStoodByLong()) return;
    this.ledger.last = undefined;
    this.ledger.run = undefined;
  }

  /**
   * Any tenant can delete a segment and keep its manifest, so that is a loss of the cloud's only
   * when it follows an accepted loss. A damaged segment counts as an object of its own.
   */
  private get countsSegments(): boolean {
    return this.ledger.lossCause !== undefined;
  }

  private lostOf({ lost, withoutSegment = 0 }: Counts): number {
    return this.countsSegments ? lost : lost - withoutSegment;
  }

  private newRun(): Run {
    return { ...atStart(), causes: this.ledger.causes, workMs: 0 };
  }

  private async advance(from: Run, options: CheckOptions & { readonly isForced: boolean }) {
    const { clock } = this.parts;
    const startedMs = clock.monotonicMs();
    const found = await this.checker.batch(from, options);
    const workMs = from.workMs + clock.monotonicMs() - startedMs;
    const { left, repairs } = options.assumedLost
      ? { left: found.damage, repairs: [] }
      : await this.repair(found.damage, options);
    const { position, hasGap = false } = found;
    const [counts, damage] = [{ ...found.counts }, left.flatMap((one) => one ?? [])];
    for (const one of found.damage) countDamage(counts, one, -1);
    for (const one of damage) countDamage(counts, one, 1);
    if (repairs.length > 0) counts.repaired = (counts.repaired ?? 0) + repairs.length;
    const run: Run = { position, counts, hasGap, causes: from.causes, workMs };
    return { run, batch: { ...found, counts, damage }, repairs };
  }

  private async repair(...request: Parameters<Repairer['repair']>) {
    const { clock, names, objects } = this.parts;
    const { left, repaired } = await this.repairer.repair(...request);
    if (repaired.length === 0) return { left, repairs: [] };
    const repairedAt = new Date(clock.nowUs() / 1000).toISOString();
    const repairs = (await describe(repaired, names)).map(
      ({ state: _state, remedy: _remedy, ranges: _ranges, ...named }, at): Repair => ({
        ...named,
        from: repaired[at]?.from ?? '',
        repairedAt,
      }),
    );
    for (const { what, from } of repairs)
      objects.internals.context.log.warn(
        { what, from },
        'lost data was repaired from another copy',
      );
    this.ledger.repairs = [...(this.ledger.repairs ?? []), ...repairs].slice(-shownMax);
    this.pace.noteNews();
    await this.save();
    return { left, repairs };
  }

  private noteCauses(): void {
    const { ledger, parts, pace } = this;
    pace.noteLeading();
    const ring = parts.ringName();
    const suspicions = parts.suspicions();
    if (ring !== ledger.ring) pace.noteNews();
    if (ring !== ledger.ring || suspicions.some((one) => !this.suspicions.has(one)))
      ledger.causes += 1;
    ledger.ring = ring;
    this.suspicions = new Set(suspicions);
  }

  private async recordRequested(checked: {
    readonly run: Run;
    readonly batch: Batch;
    readonly findings: readonly Finding[];
    readonly isWhole: boolean;
  }): Promise<void> {
    const { run, batch, findings, isWhole } = checked;
    if (this.parts.isPaused()) {
      if (batch.isDone && this.lostOf(run.counts) > 0) this.parts.raiseSuspicion();
      return;
    }
    const hasNews = this.record(batch.damage, findings, run);
    if (batch.isDone && this.ledger.lost.length > 0) await this.recheck();
    if (batch.isDone && isWhole && run.causes >= (this.ledger.run ?? run).causes)
      this.complete(run);
    if (hasNews || batch.isDone) await this.save();
  }

  /** True if the check has found a new loss. */
  private record(damage: readonly Damage[], findings: readonly Finding[], run: Run): boolean {
    const { ledger } = this;
    const { irreparableMax } = this.parts.settings;
    const known = new Set(ledger.lost.map(({ subject }) => keyOf(subject)));
    const before = ledger.lost.length + ledger.unlisted;
    for (const [at, { subject, state, lacks }] of damage.entries()) {
      const finding = findings[at];
      const isLoss = state === 'lost' && (lacks !== 'segment' || this.countsSegments);
      const isNew = isLoss && !known.has(keyOf(subject));
      if (isNew && finding && ledger.lost.length < irreparableMax)
        ledger.lost.push(entryOf(subject, finding));
    }
    ledger.unlisted = Math.max(ledger.unlisted, this.lostOf(run.counts) - irreparableMax);
    return ledger.lost.length + ledger.unlisted > before;
  }

  private complete({ counts, causes, workMs }: Run): void {
    const { ledger, parts } = this;
    ledger.last = { counts, causes, workMs, endedUs: parts.clock.nowUs() };
    ledger.run = undefined;
    ledger.unlisted = Math.max(0, this.lostOf(counts) - parts.settings.irreparableMax);
    // What could not be judged is tried again.
    if (counts.unavailable > 0) ledger.causes += 1;
    else if (causes >= (ledger.lossCause ?? 0)) ledger.lossCause = undefined;
    this.pace.noteEnd();
  }

  /** A finding stays while a device is away, since nothing has shown it to be wrong. */
  private async recheck(signal?: AbortSignal): Promise<void> {
    const { ledger, parts } = this;
    const entries = [...ledger.lost];
    const judged = await this.checker.again(
      entries.map(({ subject }) => subject),
      signal,
    );
    const { left: now } = await this.repair(judged, { isForced: false, signal });
    const lost = entries.flatMap((entry, at) =>
      now[at]?.state === 'lost' ? { entry, damage: now[at] } : [],
    );
    const findings = await describe(
      lost.map(({ damage }) => damage),
      parts.names,
    );
    const replaced = new Map<Entry, Entry | undefined>();
    for (const [at, entry] of entries.entries())
      if (now[at] === undefined || now[at].state === 'degraded') replaced.set(entry, undefined);
    const isAnyGone = replaced.size > 0;
    for (const [at, { entry, damage }] of lost.entries())
      if (findings[at]) replaced.set(entry, entryOf(damage.subject, findings[at]));
    ledger.lost = ledger.lost.flatMap((entry) =>
      replaced.has(entry) ? (replaced.get(entry) ?? []) : entry,
    );
    if (!isAnyGone) return;
    if (ledger.unlisted > 0) {
      ledger.causes += 1;
      this.pace.noteNews();
    }
    await this.save();
  }

  private save(): Promise<void> {
    this.savedMs = this.parts.clock.monotonicMs();
    return this.saves.within(() => saveLedger(this.parts.cursors, this.ledger));
  }
}

function entryOf(subject: Subject, finding: Finding): Entry {
  const ranges = finding.ranges?.slice(0, shownRangesMax);
  return { subject, finding: { ...finding, ...(ranges && { ranges }) } };
}
