/**
 * One store's view of its file system's space: the last poll, less what all stores have held and
 * written since (`account.ts`). Every write holds its bytes before it starts, and every compaction
 * claims them. A store adds to the account first and checks afterwards, so two threads never get
 * the same bytes.
 */
import { assert, type Clock, type Disk, type DiskSpace, type Failure, isFailure } from '#common';
import type { DeviceState } from '#wire';
import { refusalOf } from '../failures.ts';
import type { SpaceAccount } from './account.ts';
import { type Ballast, pieceBytes, piecesFor } from './ballast.ts';
import { claimFloor, claimShare, isAdmitted, shrunkFloor } from './reserve.ts';

export interface SpaceOptions {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly folder: string;
  readonly reserveBytes: number;
  readonly account: SpaceAccount;
  readonly ballast?: Ballast | undefined;
}

/** The space for the copies of one compaction. */
export interface CompactionSpace {
  /** Reports bytes that were written. */
  spend(bytes: number): void;
  /** Whether another program has taken the space, so that copies would only use up ballast. */
  isLost(): Promise<boolean>;
  end(): void;
}

export const freshMs = 1000;
/** Other programs may fill the file system too, so a store polls after this share was written. */
const unpolledShare = 1 / 256;
const unpolledBytesMin = 1024 * 1024;
/** After this long, a poll of the free space overrides an earlier rejection as full. */
const refusalRememberedMs = 10_000;
/** The ballast grows only above this much free space, so that a release is not undone at once. */
const refillFloorBytes = 16 * pieceBytes;

export class Space {
  readonly account: SpaceAccount;
  readonly reserveBytes: number;
  /** What the index and the file system itself may need beside a small write. */
  readonly marginBytes: number;
  trouble: { readonly state: 'full' | 'read-only' | 'failed'; readonly atMs: number } | undefined;
  closed = false;
  private readonly options: SpaceOptions;
  private known: DiskSpace = { totalBytes: 0, freeBytes: 0 };
  private knownMark: number;
  private knownAtMs = 0;
  private polling: Promise<void> | undefined;
  private releasing: Promise<boolean> | undefined;
  private filling: Promise<unknown> = Promise.resolve();
  /** Space that the file system reports as free and yet has refused, as it does at a quota. */
  private deniedBytes = 0;
  private deniedAtMs = 0;
  private wantedPieces = piecesFor(0);
  /** The ballast was complete at this size and this count of releases. */
  private complete = { pieces: 0, releases: 0 };
  /** The most pieces that this store has wanted since it last trimmed the ballast. */
  private peakPieces: number;
  private isReclaimer = false;

  constructor(options: SpaceOptions) {
    this.options = options;
    this.account = options.account;
    this.knownMark = options.account.mark;
    this.reserveBytes = options.reserveBytes;
    this.peakPieces = options.ballast?.isOwner === true ? Number.POSITIVE_INFINITY : 0;
    this.marginBytes = Math.min(pieceBytes, options.reserveBytes / 16);
  }

  get totalBytes(): number {
    return this.known.totalBytes;
  }

  /** The space available to clients, without the reserve. */
  get freeBytes(): number {
    return Math.max(0, Math.floor(this.usableBytes - this.reserveBytes));
  }

  /**
   * The space including the reserve. Claims come out of the reserve first, since compactions give
   * them back.
   */
  get usableBytes(): number {
    return this.leftBytes + Math.min(this.account.claimedBytes, this.reserveBytes * claimShare);
  }

  /** What writes may take of the space that deletions have freed. Claims do not count as free. */
  get regainedBytes(): number {
    return this.leftBytes - this.reserveBytes * shrunkFloor;
  }

  /** The space that nobody holds. */
  private get leftBytes(): number {
    const { account, known } = this;
    const polledBytes = Math.max(0, known.freeBytes - this.deniedBytes);
    return polledBytes - account.chargedSince(this.knownMark) - account.heldBytes;
  }

  get state(): DeviceState {
    if (this.closed) return 'closed';
    const { trouble } = this;
    // Repair sends nothing to a full device, so no write may come to clear this state.
    const isOutdated =
      trouble?.state === 'full' && this.knownAtMs - trouble.atMs > refusalRememberedMs;
    if (trouble !== undefined && !isOutdated) return trouble.state;
    return this.freeBytes === 0 ? 'full' : 'ok';
  }

  /** 0 with plenty of space, 1 with none. Clients fill a sixteenth of a small disk in a second. */
  get pressure(): number {
    const { totalBytes, reserveBytes } = this;
    const plenty = Math.max(totalBytes / 16, Math.min(totalBytes / 4, 2 * reserveBytes), 1);
    return this.state === 'full' ? 1 : Math.max(0, 1 - this.freeBytes / plenty);
  }

  /** Holds the bytes if new data of this size fits, without polling the disk first. */
  tryHold(bytes: number): boolean {
    if (this.isStale || this.options.clock.monotonicMs() - this.knownAtMs > freshMs)
      // The next write that depends on the result polls again and receives the failure.
      this.refresh().catch(() => {});
    if (this.closed || this.trouble !== undefined || bytes >= this.freeBytes) return false;
    return this.holdIf(bytes, () => this.freeBytes > 0);
  }

  /** `fits` sees the space that is left after the write. */
  holdIf(bytes: number, fits: () => boolean): boolean {
    this.account.add('held', bytes);
    if (fits()) return true;
    this.cancel(bytes);
    return false;
  }

  /** Ends a hold whose bytes were not written. */
  cancel(bytes: number): void {
    this.account.subtract('held', bytes);
    // Invariant: every release matches an earlier hold.
    assert(this.account.heldBytes >= 0, 'only held space is released');
  }

  /** Converts a hold into a charge, when its write has ended. */
  release(bytes: number): void {
    this.account.add('charged', bytes);
    this.cancel(bytes);
  }

  /** Whether a compaction on this file system has a claim. */
  get isClaimed(): boolean {
    return this.account.claimedBytes > 0;
  }

  /** What a compaction may claim now without ballast. A sole compaction may go below the floor. */
  get offerBytes(): number {
    const shared = this.claimableBytes;
    return Math.max(0, shared, this.isClaimed ? 0 : this.leftBytes / 4);
  }

  /** What is left of the share of all compactions. Negative if they have claimed more. */
  private get claimableBytes(): number {
    const { reserveBytes, leftBytes } = this;
    const { claimedBytes } = this.account;
    const spareBytes = Math.max(0, leftBytes + claimedBytes - reserveBytes);
    const shareBytes = reserveBytes * claimShare + spareBytes / 2;
    return Math.min(shareBytes - claimedBytes, leftBytes - reserveBytes * claimFloor);
  }

  /**
   * Undefined while other compactions have the space, or if there is none. The only claim on a file
   * system may take the last free bytes and the ballast, since nothing else would free space.
   */
  async claim(bytes: number): Promise<CompactionSpace | undefined> {
    const { account } = this;
    if (!this.isClaimed) await this.makeRoom(bytes);
    const othersBytes = account.claimedBytes;
    account.add('claimed', bytes);
    const fits = () =>
      bytes === 0 || this.claimableBytes >= 0 || (othersBytes === 0 && this.leftBytes >= 0);
    if (!this.holdIf(bytes, fits)) {
      account.subtract('claimed', bytes);
      return undefined;
    }
    let heldBytes = bytes;
    const { releases } = account;
    return {
      isLost: async () => {
        if (heldBytes === 0 || account.releases === releases) return false;
        await this.refreshAnew();
        return this.leftBytes < 0;
      },
      spend: (spentBytes) => {
        const restBytes = Math.max(0, heldBytes - spentBytes);
        account.add('charged', spentBytes);
        account.add('held', restBytes);
        this.cancel(heldBytes);
        heldBytes = restBytes;
      },
      end: () => {
        this.cancel(heldBytes);
        account.subtract('claimed', bytes);
      },
    };
  }

  /** Tells the writers of other stores whether waiting for this store can help them. */
  set canReclaim(canReclaim: boolean) {
    this.account.countReclaimers(Number(canReclaim) - Number(this.isReclaimer));
    this.isReclaimer = canReclaim;
  }

  get canOthersReclaim(): boolean {
    return this.account.reclaimers > Number(this.isReclaimer);
  }

  /** Releases ballast until `bytes` and the margin are left, as far as it lasts. */
  async makeRoom(bytes: number): Promise<void> {
    const lackingBytes = bytes + this.marginBytes - this.leftBytes;
    if (lackingBytes > 0) await this.releaseBallast(lackingBytes);
  }

  /** Concurrent calls share one release. False if the ballast is used up. */
  releaseBallast(bytes = pieceBytes): Promise<boolean> {
    const release = async (ballast: Ballast) => {
      // A refusal is measured first, or the released space would count as denied.
      await this.refreshAnew();
      if (!(await ballast.release(bytes))) return false;
      this.account.countRelease();
      await this.refreshAnew();
      return true;
    };
    const { ballast } = this.options;
    if (ballast === undefined) return Promise.resolve(false);
    this.releasing ??= release(ballast).finally(() => {
      this.releasing = undefined;
    });
    return this.releasing;
  }

  /** Whether the ballast may be short of the size for `usedBytes`, and there is space for more. */
  needsBallast(usedBytes: number): boolean {
    const { complete, options } = this;
    this.wantedPieces = piecesFor(usedBytes);
    this.peakPieces = Math.max(this.peakPieces, this.wantedPieces);
    const isComplete =
      complete.pieces >= this.wantedPieces && complete.releases === this.account.releases;
    const hasRoom = this.leftBytes > refillFloorBytes && this.deniedBytes === 0;
    return options.ballast !== undefined && !isComplete && hasRoom && this.trouble === undefined;
  }

  /** Adds one piece. False if none was missing. */
  growBallast(): Promise<boolean> {
    return this.withBallast(async (ballast) => {
      const { wantedPieces: pieces, account } = this;
      const { releases } = account;
      const hasGrown = await ballast.grow(pieces);
      if (hasGrown) account.add('charged', pieceBytes);
      else this.complete = { pieces, releases };
      return hasGrown;
    });
  }

  get ballastBytes(): number {
    return this.complete.pieces * pieceBytes;
  }

  /** Shrinks the ballast after the store has shrunk. A larger store of the device refills it. */
  async trimBallast(): Promise<void> {
    const { wantedPieces: pieces } = this;
    if (this.peakPieces <= pieces) return;
    if (await this.withBallast((ballast) => ballast.trim(pieces))) this.account.countRelease();
    this.peakPieces = pieces;
  }

  /** Runs one call at a time. False if there is no ballast, or the disk refuses the space. */
  private withBallast(work: (ballast: Ballast) => Promise<boolean>): Promise<boolean> {
    const { ballast } = this.options;
    const done = this.filling.then(() => ballast !== undefined && work(ballast));
    const noted = done.catch((error: unknown) => {
      if (!isDiskFull(error)) throw error;
      this.note(error);
      return false;
    });
    this.filling = Promise.allSettled([noted]);
    return noted;
  }

  /**
   * Polls the free space. If a quota last refused a write at least `pauseMs` ago, also tests
   * whether the quota has room again. The ballast is refilled before new data may come, since a
   * quota knows nothing of the reserve.
   */
  async check(pauseMs = refusalRememberedMs): Promise<void> {
    const { clock, ballast } = this.options;
    await this.refresh();
    if (this.deniedBytes === 0 || clock.monotonicMs() - this.deniedAtMs < pauseMs) return;
    this.deniedAtMs = clock.monotonicMs();
    const refill = async (ballast: Ballast) => {
      while (await ballast.grow(this.wantedPieces));
      await ballast.probe();
      return true;
    };
    const isQuota = ballast !== undefined && this.known.freeBytes > refillFloorBytes;
    if (isQuota && (this.closed || !(await this.withBallast(refill)))) return;
    this.deniedBytes = 0;
    await this.refreshAnew();
  }

  /** Records a write's outcome. A disk failure rejects writes until a probe succeeds. */
  note(failure: Failure | undefined): void {
    if (failure === undefined) {
      this.trouble = undefined;
      return;
    }
    const state = troubleOf(failure);
    if (state === undefined) return;
    const atMs = this.options.clock.monotonicMs();
    this.trouble = { state, atMs };
    if (state !== 'full') return;
    // The next poll lowers this to the space that the file system reports as free.
    this.deniedBytes = Number.POSITIVE_INFINITY;
    this.deniedAtMs = atMs;
  }

  /** Whether enough was written since the last poll that the estimate may be far off. */
  get isStale(): boolean {
    const unpolledBytesMax = Math.max(unpolledBytesMin, this.known.freeBytes * unpolledShare);
    return this.account.chargedSince(this.knownMark) > unpolledBytesMax;
  }

  refresh(): Promise<void> {
    this.polling ??= this.poll().finally(() => {
      this.polling = undefined;
    });
    return this.polling;
  }

  /** Unlike `refresh`, this never joins a poll that began before the call. */
  async refreshAnew(): Promise<void> {
    await this.polling;
    await this.refresh();
  }

  private async poll(): Promise<void> {
    const { disk, clock, folder } = this.options;
    this.knownAtMs = clock.monotonicMs();
    const { mark } = this.account;
    this.known = await disk.space(folder);
    this.knownMark = mark;
    this.deniedBytes = Math.min(this.deniedBytes, this.known.freeBytes);
    const { account, reserveBytes } = this;
    const space = { leftBytes: this.known.freeBytes - this.deniedBytes, reserveBytes };
    // The peak rises only above the floor of rows, so growing back to it leaves that much free.
    if (isAdmitted(account.shrunkBytes < 0 ? 'freeing-row' : 'data', space)) account.markPeak();
  }

  /** Resolves when nothing writes to the ballast any more. */
  async close(): Promise<void> {
    this.closed = true;
    this.canReclaim = false;
    await Promise.allSettled([this.filling, this.releasing]);
  }
}

export const isDiskFull = (error: unknown): error is Failure =>
  isFailure(error) && error.code === 'disk-full';

function troubleOf(failure: Failure): 'full' | 'read-only' | 'failed' | undefined {
  if (failure.code === 'disk-full') return 'full';
  if (failure.code === 'disk-read-only') return 'read-only';
  return isFailure(failure, 'unreachable') || isFailure(failure, 'bug') ? 'failed' : undefined;
}

export function asDeviceFailure(error: unknown): unknown {
  if (!isFailure(error)) return error;
  if (error.code === 'disk-full') return refusalOf('full');
  if (error.code === 'disk-read-only') return refusalOf('read-only');
  return error;
}
