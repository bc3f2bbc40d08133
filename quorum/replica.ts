/**
 * The client of one device: limits on concurrent requests, bytes and time, and a circuit breaker.
 *
 * After `failuresMax` consecutive failures the device is suspended for `suspendMs`, with
 * exponential backoff. Callers then use other replicas, or send it up to `probesMax` requests if a
 * quorum needs it. After the delay one probe at a time goes through, and the first reply ends the
 * suspension. So does a reconnection, because a rolling upgrade needs each node as soon as the next
 * one stops.
 *
 * A call waits while the device moves a store to another worker, and that is not a failure. Nor
 * does a stall of another thread of this process count against a local device. A row call or a scan
 * also waits for a hard disk to spin up.
 *
 * The device is *suspect* for reads after losing two hedges in a row, and a *straggler* for a while
 * after it has used up a grace period.
 */
import { type Clock, Failure, isFailure } from '#common';
import { countClientCall } from '#common/work/client-calls';
import { type SlowCalls, slowCallMsMin } from '#common/work/slow-calls';
import {
  type BlobKey,
  type DeviceService,
  isHardDisk,
  type RowOwnerService,
  spinUpMs,
} from '#wire';
import { Latency } from './latency.ts';
import type { ClusterSettings } from './settings.ts';
import { LocalTimeout, type PingWorkers } from './threads/local-timeout.ts';
import type { Deadline, TimerWheel } from './timer-wheel.ts';
import { waitingDevice } from './waiting-device.ts';

/** The primaries of a key. During a move, the last `newcomers` of them are being filled. */
export interface ReplicaSet extends ReadonlyArray<Replica> {
  readonly newcomers?: number;
  /** Further owners that receive what a quorum has accepted. They are not awaited. */
  readonly nonVoting?: readonly Replica[];
}

/** Calls of one class share a latency estimate and a timeout. */
export type CallClass = 'row' | 'scan' | 'blob';

export interface ReplicaParts {
  readonly device: number;
  readonly service: DeviceService;
  readonly clock: Clock;
  readonly wheel: TimerWheel;
  readonly settings: ClusterSettings;
  readonly onFailure: (device: number, error: unknown) => void;
  readonly onLeftBehind: () => void;
  readonly pingWorkers?: PingWorkers | undefined;
  readonly slowCalls?: SlowCalls | undefined;
}

const overtakenMax = 2;
/** How many further timeouts a blob call gets while its device's queue keeps moving. */
const extensionsMax = 3;
/** A straggler's grace period is divided by this, for this many full periods. */
const stragglerFactor = 10;
/** After a device rejects a read because it is being refilled, reads avoid it for this long. */
const refillingMs = 1000;
/**
 * Whether a device is full is asked again after this long. An answer that is twice as old counts as
 * unknown.
 */
const spaceFreshMs = 10_000;

export class Replica {
  readonly device: number;
  /** As of the device's last refusal of a blob, or of `learnSpace`. */
  isFull = false;
  /** The space as of `learnSpace`, adjusted for the writes that `noteWrite` has reported since. */
  private space = { sizeBytes: 0, freeBytes: Number.POSITIVE_INFINITY, writtenBytes: 0 };
  readonly latency: Readonly<Record<CallClass, Latency>>;
  lastError: unknown;
  private readonly parts: ReplicaParts;
  private readonly service: DeviceService;
  /** Counts the calls that were refused because a store was moving. */
  private moveRefusals = 0;
  private readonly timeoutMs: Readonly<Record<CallClass, number>>;
  private inFlightCalls = 0;
  private inFlightBytes = 0;
  private failuresInRow = 0;
  /** The connection on which those failures occurred. */
  private failedOver: number | undefined;
  private overtakenInRow = 0;
  private asideUntilMs = 0;
  private suspendMs = 0;
  private blobAnsweredMs = Number.NEGATIVE_INFINITY;
  /**
   * When the device last answered a blob call that had waited. A hung disk answers some calls from
   * caches.
   */
  private queueMovedMs = Number.NEGATIVE_INFINITY;
  /** When the device's last three bursts of answers to blob calls began, oldest first. */
  private burstsMs: [number, number, number] = [-Infinity, -Infinity, -Infinity];
  private stragglerUntilMs = Number.NEGATIVE_INFINITY;
  private spaceKnownMs = Number.NEGATIVE_INFINITY;
  private rotates: boolean | undefined;
  private isAskingDisk = false;
  private askingSpace: Promise<void> | undefined;
  private refillingUntilMs = Number.NEGATIVE_INFINITY;

  constructor(parts: ReplicaParts) {
    const { settings } = parts;
    this.parts = parts;
    this.device = parts.device;
    this.service = waitingDevice(parts.service, () => {
      this.moveRefusals += 1;
    });
    this.timeoutMs = {
      row: settings.rowTimeoutMs,
      scan: settings.rowTimeoutMs,
      blob: settings.blobTimeoutMs,
    };
    const bounds = { floorMs: settings.hedgeFloorMs, ceilingMs: settings.hedgeCeilingMs };
    // Under load, scans queue on all devices alike, and hedging each would double the load.
    const ceilingMs = Math.max(bounds.ceilingMs, settings.rowTimeoutMs / 2);
    const scan = new Latency({ ...bounds, ceilingMs });
    this.latency = { row: new Latency(bounds), scan, blob: new Latency(bounds) };
  }

  readBlobNow(key: BlobKey, offset: number, length: number): Buffer | undefined {
    return this.parts.service.readBlobNow?.(key, offset, length);
  }

  usesService(service: DeviceService): boolean {
    return this.parts.service === service;
  }

  get inFlight(): number {
    return this.inFlightCalls;
  }

  /** Whether the device is suspended after failures, so that callers need not wait for it. */
  get isSuspended(): boolean {
    if (!this.isFailing) return false;
    // After the delay, a device with nothing in flight may receive one call as a probe.
    return this.inFlightCalls > 0 || this.parts.clock.monotonicMs() < this.asideUntilMs;
  }

  private get isFailing(): boolean {
    const { settings, service } = this.parts;
    return this.failuresInRow >= settings.failuresMax && service.connections === this.failedOver;
  }

  get isRemote(): boolean {
    return this.parts.service.contact !== undefined;
  }

  get isSilent(): boolean {
    return this.parts.service.contact?.isResponsive === false;
  }

  /** When the device's node last fell silent, or answered again. */
  get contactSinceUs(): number {
    return this.parts.service.contact?.sinceUs ?? 0;
  }

  get rowOwner(): RowOwnerService | undefined {
    return this.parts.service.rowOwner;
  }

  /** Unlike a suspension, this stays true between probes. */
  get isDown(): boolean {
    return this.isSilent || this.isFailing;
  }

  /** The round trip to the device's node, or zero for a local device. */
  get distanceMs(): number {
    return this.parts.service.contact?.roundTripMs ?? 0;
  }

  get uploadBytesPerMs(): number {
    return this.parts.service.uploadBytesPerMs ?? 0;
  }

  get isMakingProgress(): boolean {
    return this.hasAnsweredBlobWithin(this.parts.settings.stragglerWaitMs);
  }

  hasAnsweredBlobWithin(spanMs: number): boolean {
    return this.parts.clock.monotonicMs() - this.blobAnsweredMs < spanMs;
  }

  /** A disk with a long queue answers steadily, and a disk that stalls answers in rare bursts. */
  get isSteady(): boolean {
    const { clock, settings } = this.parts;
    return clock.monotonicMs() - this.burstsMs[0] < settings.stragglerWaitMs;
  }

  private get isQueueMoving(): boolean {
    return this.parts.clock.monotonicMs() - this.queueMovedMs < this.timeoutMs.blob / 3;
  }

  get isStraggler(): boolean {
    return this.parts.clock.monotonicMs() < this.stragglerUntilMs;
  }

  /** Keeps `isFull` up to date. While that is unknown, returns a short wait for the answer. */
  learnSpace(): Promise<void> | undefined {
    const { clock, wheel, settings } = this.parts;
    const ageMs = clock.monotonicMs() - this.spaceKnownMs;
    if (ageMs < spaceFreshMs || this.isSuspended || this.isSilent) return undefined;
    this.askingSpace ??= new Promise((resolve) => {
      const late = wheel.add(this.distanceMs + settings.stragglerWaitMs / stragglerFactor, resolve);
      const learn = (isFull: boolean) => {
        this.isFull = isFull;
        this.spaceKnownMs = clock.monotonicMs();
        this.askingSpace = undefined;
        late.cancel();
        resolve();
      };
      // The write that follows meets the same failure.
      this.call('row', 0, (device) => device.status()).then(
        ({ state, disk, usedBytes, freeBytes }) => {
          this.space = { sizeBytes: usedBytes + freeBytes, freeBytes, writtenBytes: 0 };
          this.rotates = disk && isHardDisk(disk);
          learn(state === 'full');
        },
        () => learn(false),
      );
    });
    return ageMs < 2 * spaceFreshMs ? undefined : this.askingSpace;
  }

  /** Whether that share of the device would still be free after a write. */
  leavesFree(share: number, bytes: number): boolean {
    const { sizeBytes, freeBytes, writtenBytes } = this.space;
    return freeBytes - writtenBytes - bytes >= share * sizeBytes;
  }

  /** A small device can fill between two polls, and other clients write to it too. */
  noteWrite(bytes: number): void {
    this.space.writtenBytes += bytes;
    const { sizeBytes, writtenBytes } = this.space;
    if (sizeBytes > 0 && writtenBytes > sizeBytes / 128)
      this.spaceKnownMs = Number.NEGATIVE_INFINITY;
  }

  /** False until the device's status has arrived, which the first call asks for. */
  isHardDisk(): boolean {
    if (this.rotates === undefined) void this.learnSpace();
    return this.rotates === true;
  }

  /**
   * Does not use `call`, where the answer of a device with a hung disk would end its suspension.
   */
  private async learnDisk(): Promise<void> {
    if (this.isAskingDisk || this.rotates !== undefined || this.isDown) return;
    this.isAskingDisk = true;
    // The call that waits meets the same failure.
    const [asked] = await Promise.allSettled([started((device) => device.status(), this.service)]);
    this.isAskingDisk = false;
    if (asked.status === 'fulfilled' && asked.value.disk !== undefined)
      this.rotates = isHardDisk(asked.value.disk);
  }

  /** How long the device may delay a request that a quorum has answered. */
  get graceMs(): number {
    const { stragglerWaitMs } = this.parts.settings;
    if (this.isSilent) return 0;
    return this.distanceMs + stragglerWaitMs / (this.isStraggler ? stragglerFactor : 1);
  }

  afterGrace(expire: () => void): Deadline {
    return this.parts.wheel.add(this.graceMs, expire);
  }

  /** Stops waiting for the device. Returns the failure to record; the request may still succeed. */
  leaveBehind(): Failure {
    const { clock, settings, onLeftBehind } = this.parts;
    this.noteWait(this.graceMs);
    // Only a full grace period starts the penalty, so that short periods cannot prolong it forever.
    if (!this.isStraggler && !this.isSilent)
      this.stragglerUntilMs = clock.monotonicMs() + stragglerFactor * settings.stragglerWaitMs;
    onLeftBehind();
    const message = 'The device is much slower than the other replicas. Check `pileus status`';
    return new Failure('unreachable', 'deadline-passed', message, {
      facts: { device: this.device },
    });
  }

  /** Reads should try this device last. */
  get suspect(): boolean {
    return (
      this.overtakenInRow >= overtakenMax || this.isSuspended || this.isSilent || this.isRefilling
    );
  }

  private get isRefilling(): boolean {
    return this.refillingUntilMs > 0 && this.parts.clock.monotonicMs() < this.refillingUntilMs;
  }

  overtaken(): void {
    this.overtakenInRow += 1;
  }

  /** Runs one call with a deadline. Its `bytes` of payload count against the in-flight limit. */
  call<T>(kind: CallClass, bytes: number, run: (service: DeviceService) => Promise<T>): Promise<T> {
    const refusal = this.refusal(bytes);
    if (refusal !== undefined) return Promise.reject(refusal);
    countClientCall();
    this.inFlightCalls += 1;
    this.inFlightBytes += bytes;
    const startedMs = this.parts.clock.monotonicMs();
    return new Promise((resolve, reject) => {
      let { moveRefusals } = this;
      let extensions = 0;
      const expire = () => {
        const isQueued = kind === 'blob' && this.isQueueMoving && extensions++ < extensionsMax;
        // A device that reports a move is answering, so it gets another timeout.
        if (isQueued || moveRefusals < this.moveRefusals) {
          moveRefusals = this.moveRefusals;
          deadline = this.startTimeout(kind, expire);
          return;
        }
        if (kind !== 'blob' && this.rotates === true && !this.isDown && extensions++ === 0) {
          deadline = this.parts.wheel.add(spinUpMs, expire);
          return;
        }
        this.noteWait(this.parts.clock.monotonicMs() - startedMs);
        const failure = this.late(kind);
        this.failed(failure);
        reject(failure);
      };
      let deadline = this.startTimeout(kind, expire);
      const halfway =
        kind !== 'blob' && this.rotates === undefined
          ? this.parts.wheel.add(this.timeoutMs[kind] / 2, () => void this.learnDisk())
          : undefined;
      started(run, this.service).then(
        (value) => {
          halfway?.cancel();
          this.left(bytes);
          // A reply after the deadline still shows that the device is alive.
          this.answered(kind, startedMs);
          if (deadline.cancel()) resolve(value);
        },
        (error: unknown) => {
          halfway?.cancel();
          this.left(bytes);
          if (!deadline.cancel()) return;
          if (isFailure(error) && error.code === 'device-refilling')
            this.refillingUntilMs = this.parts.clock.monotonicMs() + refillingMs;
          if (kind === 'blob' && isFailure(error) && error.code === 'device-full')
            [this.isFull, this.spaceKnownMs] = [true, this.parts.clock.monotonicMs()];
          if (isReply(error)) this.answered(kind, startedMs);
          else this.failed(error);
          reject(error);
        },
      );
    });
  }

  private startTimeout(kind: CallClass, expire: () => void): Pick<Deadline, 'cancel'> {
    const { wheel, pingWorkers } = this.parts;
    const timeoutMs = this.timeoutMs[kind];
    return pingWorkers === undefined || this.isRemote
      ? wheel.add(timeoutMs, expire)
      : new LocalTimeout({ wheel, pingWorkers, expire, isQueued: kind === 'scan' }, timeoutMs);
  }

  private refusal(bytes: number): Failure | undefined {
    const { settings } = this.parts;
    const full =
      this.inFlightCalls >= settings.inFlightMax ||
      (this.inFlightBytes > 0 && this.inFlightBytes + bytes > settings.inFlightBytesMax);
    const facts = { device: this.device, inFlight: this.inFlightCalls };
    if (full) {
      const message = "The device's request queue is full. Retry later";
      return new Failure('busy', 'too-many-waiting', message, { facts });
    }
    if (this.isFailing && this.inFlightCalls >= settings.probesMax) {
      const message = 'The device is suspended after repeated failures. Check `pileus status`';
      return new Failure('unreachable', 'device-aside', message, { facts, cause: this.lastError });
    }
    return undefined;
  }

  private left(bytes: number): void {
    this.inFlightCalls -= 1;
    this.inFlightBytes -= bytes;
  }

  private answered(kind: CallClass, startedMs: number): void {
    const nowMs = this.parts.clock.monotonicMs();
    this.latency[kind].observe(nowMs - startedMs);
    this.noteWait(nowMs - startedMs);
    if (kind === 'blob') this.blobAnswered(nowMs, startedMs);
    this.failuresInRow = 0;
    this.overtakenInRow = 0;
    this.suspendMs = 0;
  }

  private noteWait(ms: number): void {
    if (ms < slowCallMsMin) return;
    this.parts.slowCalls?.note({ device: this.device, ms }, this.parts.clock.nowUs() / 1000);
  }

  private blobAnswered(nowMs: number, startedMs: number): void {
    if (nowMs - startedMs >= this.parts.settings.stragglerWaitMs) this.queueMovedMs = nowMs;
    this.blobAnsweredMs = nowMs;
    const [, previousMs, lastMs] = this.burstsMs;
    if (nowMs - lastMs >= this.parts.settings.stragglerWaitMs / stragglerFactor)
      this.burstsMs = [previousMs, lastMs, nowMs];
  }

  private failed(error: unknown): void {
    const { settings, clock, service } = this.parts;
    this.lastError = error;
    if (service.connections !== this.failedOver) {
      this.failedOver = service.connections;
      this.failuresInRow = 0;
      this.asideUntilMs = 0;
      this.suspendMs = 0;
    }
    this.failuresInRow += 1;
    if (this.failuresInRow >= settings.failuresMax && clock.monotonicMs() >= this.asideUntilMs) {
      this.suspendMs = Math.min(settings.suspendMsMax, this.suspendMs * 2 || settings.suspendMs);
      this.asideUntilMs = clock.monotonicMs() + this.suspendMs;
    }
    this.parts.onFailure(this.device, error);
  }

  private late(kind: CallClass): Failure {
    const facts = { device: this.device, timeoutMs: this.timeoutMs[kind] };
    const message = 'A device request timed out. Check the devices with `pileus status`';
    return new Failure('unreachable', 'deadline-passed', message, { facts });
  }
}

/** Runs `expire` after the longest grace period of these replicas. Undefined if there are none. */
export function afterGrace(replicas: Iterable<Replica>, expire: () => void): Deadline | undefined {
  const [longest] = [...replicas].sort((one, other) => other.graceMs - one.graceMs);
  return longest?.afterGrace(expire);
}

function started<T>(
  run: (service: DeviceService) => Promise<T>,
  service: DeviceService,
): Promise<T> {
  try {
    return run(service);
  } catch (error) {
    return Promise.reject(error);
  }
}

export function isReply(error: unknown): boolean {
  return (
    isFailure(error) &&
    (error.kind === 'busy' ||
      error.kind === 'corrupt' ||
      error.kind === 'denied' ||
      error.kind === 'missing' ||
      error.kind === 'conflict' ||
      error.kind === 'invalid')
  );
}
