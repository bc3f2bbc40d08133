/**
 * Counts replica responses and decides when the outcome is known.
 *
 * `yes`: accepted. `no`: rejected because of a newer version or promise. `failed`: usually unknown.
 * A value on even one replica can spread by write-back or a later ballot, so an attempt may be
 * retried only if certainly no replica accepted it.
 */
import { Failure, messageOf } from '#common';
import { compareVersions, type Version } from '#wire';

export interface Thresholds {
  readonly majority: number;
  /** The smallest number of replicas that intersects every majority. */
  readonly blocking: number;
}

// Indexed by the number of replicas.
const listed: readonly Thresholds[] = [
  { majority: 1, blocking: 0 },
  { majority: 1, blocking: 1 },
  { majority: 2, blocking: 1 },
  { majority: 2, blocking: 2 },
  { majority: 3, blocking: 2 },
  { majority: 3, blocking: 3 },
  { majority: 4, blocking: 3 },
  { majority: 4, blocking: 4 },
];

export function thresholdsOf(replicas: number): Thresholds {
  const known = listed[replicas];
  if (known !== undefined) return known;
  const majority = Math.floor(replicas / 2) + 1;
  return { majority, blocking: replicas - majority + 1 };
}

/**
 * - `enough`: a majority accepted.
 * - `refused`: a newer version is in the way, so retry with a later version. In a patient quorum,
 *   no replica accepted.
 * - `indeterminate`: there is no majority, but the write may still become visible.
 */
export type Verdict = 'wait' | 'enough' | 'refused' | 'indeterminate';

export interface ReplicaAnswer<T> {
  readonly device: number;
  readonly value: T;
}

export interface ReplicaFailure {
  readonly device: number;
  readonly error: unknown;
}

export class Quorum<T> {
  readonly total: number;
  readonly thresholds: Thresholds;
  readonly answers: ReplicaAnswer<T>[] = [];
  readonly failures: ReplicaFailure[] = [];
  newestRefusal: Version | undefined;
  /** A replica rejected the request because of a row fence. */
  isFenced = false;
  private readonly patient: boolean;
  private refusals = 0;
  private lost = 0;
  private uncertain = 0;

  /** `patient`: after a rejection, wait for all replies, which alone prove that none accepted. */
  constructor(total: number, options: { readonly patient: boolean } = { patient: false }) {
    this.total = total;
    this.thresholds = thresholdsOf(total);
    this.patient = options.patient;
  }

  yes(device: number, value: T): void {
    this.answers.push({ device, value });
  }

  no(by: Version): void {
    this.refusals += 1;
    const newest = this.newestRefusal;
    if (newest === undefined || compareVersions(by, newest) > 0) this.newestRefusal = by;
  }

  /** `replaced`: another device takes over, so a reply is still expected. */
  failed(device: number, error: unknown, replaced = false): void {
    this.failures.push({ device, error });
    if (!isWithoutEffect(error)) this.uncertain += 1;
    if (error instanceof Failure && error.code === 'row-fenced') this.isFenced = true;
    if (!replaced) this.lost += 1;
  }

  get open(): number {
    return this.total - this.answers.length - this.refusals - this.lost;
  }

  get hasMajorityReplied(): boolean {
    const fenced = this.failures.filter(
      ({ error }) => error instanceof Failure && error.code === 'row-fenced',
    );
    return this.answers.length + this.refusals + fenced.length >= this.thresholds.majority;
  }

  get isFull(): boolean {
    if (this.answers.length + this.refusals > 0 || this.failures.length === 0) return false;
    return this.failures.every(isOfFullDevice);
  }

  get fullDevices(): number {
    return this.failures.filter(isOfFullDevice).length;
  }

  verdict(): Verdict {
    const { open, refusals } = this;
    const yes = this.answers.length;
    const { majority, blocking } = this.thresholds;
    if (yes >= majority) return 'enough';
    if (yes + open >= majority && open > 0) return 'wait';
    if (refusals === 0 && !(this.patient && this.isFenced))
      return this.patient && open > 0 && this.isFull ? 'wait' : 'indeterminate';
    // A later version can succeed unless the failures alone prevent a majority.
    if (!this.patient) return this.lost < blocking ? 'refused' : 'indeterminate';
    if (open > 0) return 'wait';
    return yes === 0 && this.uncertain === 0 ? 'refused' : 'indeterminate';
  }
}

const isOfFullDevice = ({ error }: ReplicaFailure): boolean =>
  error instanceof Failure && error.code === 'device-full';

/** Whether the remaining replies decide if a failed write is reported as a lack of space. */
export function mayTurnOutFull(failures: readonly ReplicaFailure[], blocking: number): boolean {
  const full = failures.filter(isOfFullDevice).length;
  return full > 0 && full < blocking;
}

/** If the full devices alone prevent a quorum, another device's outage is not the cause. */
export function blobWriteFailure(failures: readonly ReplicaFailure[], blocking: number): Failure {
  const full = failures.filter(isOfFullDevice);
  return quorumFailure('blob', full.length >= blocking ? full : failures);
}

const neverSent = new Set(['device-aside', 'device-unknown', 'node-unreachable']);

/** The request certainly had no effect: the device rejected it, or it was never sent. */
function isWithoutEffect(error: unknown): boolean {
  if (!(error instanceof Failure)) return false;
  const { kind, code } = error;
  return kind === 'busy' || kind === 'denied' || kind === 'invalid' || neverSent.has(code);
}

/** The failure for a missing quorum. It includes each replica's error, and keeps a useful kind. */
export function quorumFailure(what: string, failures: readonly ReplicaFailure[]): Failure {
  // Devices are listed by the name that `status` shows: the ring ID 3 is d4, and an operator would
  // take it for d3.
  const replies = failures.map(({ device, error }) => `device d${device + 1}: ${messageOf(error)}`);
  const errors = failures.map(({ error }) => error);
  const said = [`${what} request`, ...replies].join('; ');
  const options = { facts: { said }, cause: new AggregateError(errors) };
  const agreed = agreedFailure(errors);
  if (agreed === undefined) {
    const message = 'No quorum: too few replicas responded. Check the devices with `pileus status`';
    return new Failure('unreachable', 'no-quorum', message, options);
  }
  if (agreed.code !== 'device-full')
    return new Failure(agreed.kind, agreed.code, 'The replicas rejected the request', options);
  const isReclaiming = errors.some(isReclaimingSpace);
  const message = isReclaiming
    ? 'The storage is full, and is freeing the space of deleted data. Retry later'
    : 'The storage is full. Delete data or add a device';
  const facts = { ...options.facts, ...(isReclaiming && { isReclaiming }) };
  return new Failure(agreed.kind, agreed.code, message, { ...options, facts });
}

/** A full device gave up waiting for its compaction, so a retry may succeed without a deletion. */
export function isReclaimingSpace(error: unknown): boolean {
  return error instanceof Failure && error.facts.isReclaiming === true;
}

// These kinds hold for all replicas if they hold for one. `busy` is passed on only if unanimous.
const passedOnByOne = new Set(['invalid', 'denied', 'conflict']);

function agreedFailure(errors: readonly unknown[]): Failure | undefined {
  const failures = errors.filter((error) => error instanceof Failure);
  const decisive = failures.find((failure) => passedOnByOne.has(failure.kind));
  const first = failures[0];
  if (decisive !== undefined || first?.kind !== 'busy') return decisive;
  return failures.length === errors.length && failures.every(({ code }) => code === first.code)
    ? first
    : undefined;
}
