/** Decides which writes a store accepts, and holds their space while they run. */
import { type Clock, Failure, isFailure, type StepOutcome } from '#common';
import { refusalOf } from '../failures.ts';
import { Allowance, type LiveBytes } from './allowance.ts';
import { isAdmitted, isFreeing, type WriteClass } from './reserve.ts';
import { asDeviceFailure, freshMs, isDiskFull, type Space } from './space.ts';

export interface AdmissionParts {
  readonly space: Space;
  readonly clock: Clock;
  /** Takes one step to free space in this store. */
  readonly reclaim: () => Promise<StepOutcome>;
  readonly liveBytes: () => LiveBytes;
}

export interface Need {
  readonly bytes: number;
  /** For a part of a blob, the length of the whole as far as it is known. */
  readonly wholeBytes?: number;
  /** What the blob's other replicas may take on this file system. */
  readonly replicaBytes?: number;
  /** Called only when space is short. */
  readonly classOf: () => WriteClass | Promise<WriteClass>;
  /** How long the write may wait for compaction. It must end before the caller's deadline. */
  readonly waitMsMax: number;
}

const othersPollMs = 50;
/** An announced length may be more than the account can count. */
const checkedBytesMax = 16 * 1024 ** 3;
/** Between two attempts, another program may have taken the space that was released. */
const attemptsMax = 4;

export class Admission {
  private readonly parts: AdmissionParts;
  private reclaiming: Promise<StepOutcome> | undefined;
  private allowance: Allowance | undefined;

  constructor(parts: AdmissionParts) {
    this.parts = parts;
  }

  /** A deletion or a row marked `frees` that the disk refuses is repeated on released ballast. */
  async run<T>(need: Need, write: () => Promise<T>): Promise<T> {
    const { space } = this.parts;
    let frees = false;
    if (space.tryHold(need.bytes)) this.allowance = undefined;
    else frees = isFreeing(await this.admit(need));
    try {
      for (let attempt = 1; ; attempt++) {
        const { releases } = space.account;
        try {
          return await write();
        } catch (error) {
          const known = this.noted(error);
          if (!isDiskFull(error) || attempt === attemptsMax) throw known;
          const writeClass = await need.classOf();
          if (writeClass !== 'deletion' && writeClass !== 'freeing-row') throw known;
          // Another write may just have released the last piece.
          await space.releaseBallast();
          if (space.account.releases === releases) throw known;
        }
      }
    } finally {
      space.release(need.bytes);
      this.noteWritten();
      if (frees) space.account.subtract('freeing', need.bytes);
    }
  }

  /** The store's live data may have changed. */
  noteWritten(): void {
    this.allowance?.report();
  }

  /** Throws if the write would be refused now. It reserves nothing. */
  async check(need: Need): Promise<void> {
    const { space } = this.parts;
    const bytes = Math.min(need.bytes, checkedBytesMax);
    // A trim that got only part of its segments stored would keep the freed space from other trims.
    const replicaBytes = (space.account.devices - 1) * need.bytes;
    if (!space.tryHold(bytes) && isFreeing(await this.admit({ ...need, bytes, replicaBytes })))
      space.account.subtract('freeing', bytes);
    space.cancel(bytes);
  }

  /** A full or read-only disk affects the whole store, even if only a blob file hit it. */
  noted(error: unknown): unknown {
    const known = asDeviceFailure(error);
    if (known !== error && isFailure(error)) this.parts.space.note(error);
    return known;
  }

  private async admit(need: Need): Promise<WriteClass> {
    const { space, clock } = this.parts;
    const writeClass = await need.classOf();
    const untilMs = clock.monotonicMs() + need.waitMsMax;
    while (!(await this.tryToAdmit(need, writeClass))) {
      if (clock.monotonicMs() >= untilMs) throw stillReclaiming();
      // The background worker reports compaction failures, so this write fails only as full.
      if ((await this.reclaim().catch(() => 'idle')) === 'busy') continue;
      if (!space.canOthersReclaim) throw refusalOf('full');
      await clock.sleep(othersPollMs);
    }
    return writeClass;
  }

  /** Polls the disk. False if the write does not fit, and throws if the disk has just failed. */
  private async tryToAdmit(need: Need, writeClass: WriteClass): Promise<boolean> {
    const { space, clock } = this.parts;
    if (space.closed) throw refusalOf('closed');
    await (writeClass === 'deletion' ? space.refresh() : space.check(freshMs));
    const { trouble, reserveBytes, account } = space;
    // After `freshMs`, a write is admitted to probe whether the disk has recovered.
    if (trouble && trouble.state !== 'full' && clock.monotonicMs() - trouble.atMs < freshMs)
      throw refusalOf(trouble.state);
    const { bytes, wholeBytes = bytes, replicaBytes = 0 } = need;
    this.allowance ??= new Allowance(space, this.parts.liveBytes);
    const { allowance } = this;
    const frees = isFreeing(writeClass);
    const hasShrunk =
      frees && account.shrunkBytes - account.freeingBytes >= wholeBytes + replicaBytes;
    const hasRoom = (moreBytes: number) =>
      (hasShrunk && space.regainedBytes > moreBytes + replicaBytes) ||
      isAdmitted(writeClass, { leftBytes: space.usableBytes - moreBytes, reserveBytes });
    const isPressing =
      writeClass === 'deletion' ||
      (frees && !hasRoom(bytes) && allowance.covers(writeClass, wholeBytes));
    if (isPressing) await space.makeRoom(bytes);
    const fits = (moreBytes = 0) => isPressing || hasRoom(moreBytes);
    // The first check keeps a write that cannot fit from briefly hiding space from other threads.
    if (!fits(bytes) || !space.holdIf(bytes, fits)) {
      space.trouble = { state: 'full', atMs: clock.monotonicMs() };
      return false;
    }
    if (frees) account.add('freeing', bytes);
    if (frees && !isPressing) allowance.renew(writeClass);
    if (space.trouble?.state === 'full' && space.freeBytes > 0) space.trouble = undefined;
    return true;
  }

  /** All waiting writes share one step. */
  private reclaim(): Promise<StepOutcome> {
    this.reclaiming ??= this.parts.reclaim().finally(() => {
      this.reclaiming = undefined;
    });
    return this.reclaiming;
  }
}

function stillReclaiming(): Failure {
  const message = 'The device is full, and is freeing the space of deleted data. Retry later';
  return new Failure('busy', 'device-full', message, { facts: { isReclaiming: true } });
}
