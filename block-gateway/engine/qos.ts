/** QoS limits of a volume, as token buckets. */
import { type Clock, RateLimiter } from '#common';
import { headFailure, type Json } from './fields.ts';

/** Absent means no limit. `…PerGib` is multiplied by the volume's size and added. */
export interface VolumeQos {
  readonly iops?: number;
  readonly readIops?: number;
  readonly writeIops?: number;
  readonly bytesPerS?: number;
  readonly readBytesPerS?: number;
  readonly writeBytesPerS?: number;
  readonly iopsPerGib?: number;
  readonly bytesPerSPerGib?: number;
  /** The bucket size, in seconds of the rate. The default is 1. */
  readonly burstS?: number;
}

const names = [
  'iops',
  'readIops',
  'writeIops',
  'bytesPerS',
  'readBytesPerS',
  'writeBytesPerS',
  'iopsPerGib',
  'bytesPerSPerGib',
  'burstS',
] as const;

export function decodeQos(values: Json): VolumeQos {
  const qos: { [name in (typeof names)[number]]?: number } = {};
  for (const name of names) {
    const value = values[name];
    if (value === undefined) continue;
    if (typeof value !== 'number' || !Number.isFinite(value) || value <= 0) throw headFailure(name);
    qos[name] = value;
  }
  return qos;
}

type Direction = 'read' | 'write';

/** A tenant's own limit can make a request wait for years. A timer beyond 24 days fires at once. */
const sleepMsMax = 3_600_000;

/** A request needs only some tokens, so that a request larger than the burst does not starve. */
const tokensMin = 1e-6;

/** A request waits until all buckets that apply to it have tokens. */
export class QosLimits {
  private readonly clock: Clock;
  private readonly operations: Record<Direction, readonly RateLimiter[]>;
  private readonly bytes: Record<Direction, readonly RateLimiter[]>;
  readonly unlimited: boolean;

  constructor(clock: Clock, qos: VolumeQos, sizeBytes: number) {
    this.clock = clock;
    const { burstS = 1 } = qos;
    const gib = sizeBytes / 2 ** 30;
    const bucket = (perS: number | undefined) =>
      perS === undefined ? [] : [new RateLimiter(clock, perS, perS * burstS)];
    const iops = bucket(sum(qos.iops, qos.iopsPerGib, gib));
    const bytes = bucket(sum(qos.bytesPerS, qos.bytesPerSPerGib, gib));
    this.operations = {
      read: [...iops, ...bucket(qos.readIops)],
      write: [...iops, ...bucket(qos.writeIops)],
    };
    this.bytes = {
      read: [...bytes, ...bucket(qos.readBytesPerS)],
      write: [...bytes, ...bucket(qos.writeBytesPerS)],
    };
    this.unlimited = [this.operations, this.bytes].every(
      ({ read, write }) => read.length + write.length === 0,
    );
  }

  /** Takes the request's tokens, or none if it has to wait. */
  tryTake(direction: Direction, bytes: number): boolean {
    if (this.unlimited) return true;
    if (this.delayMs(direction) > 0) return false;
    this.change(direction, 1, bytes);
    return true;
  }

  /** Refunds the tokens of a request that did not run. */
  giveBack(direction: Direction, bytes: number): void {
    if (!this.unlimited) this.change(direction, -1, -bytes);
  }

  /** Fails with `closed` if `signal` is aborted. */
  async take(direction: Direction, bytes: number, signal?: AbortSignal): Promise<void> {
    while (!this.tryTake(direction, bytes)) {
      const delayMs = Math.max(1, Math.ceil(this.delayMs(direction)));
      await this.clock.sleep(Math.min(delayMs, sleepMsMax), signal);
    }
  }

  private change(direction: Direction, operations: number, bytes: number): void {
    for (const bucket of this.operations[direction]) bucket.spend(operations);
    for (const bucket of this.bytes[direction]) bucket.spend(bytes);
  }

  private delayMs(direction: Direction): number {
    let longest = 0;
    for (const bucket of this.operations[direction])
      longest = Math.max(longest, bucket.waitMs(tokensMin));
    for (const bucket of this.bytes[direction])
      longest = Math.max(longest, bucket.waitMs(tokensMin));
    return longest;
  }
}

function sum(fixed: number | undefined, perGib: number | undefined, gib: number) {
  if (fixed === undefined && perGib === undefined) return undefined;
  return (fixed ?? 0) + (perGib ?? 0) * gib;
}
