/**
 * An answer to a heartbeat that differs from the previous one only by the time is sent as that time
 * alone (docs/formats/member-calls.md).
 *
 * Each connection has its own writer and reader. A connection delivers every answer in order or
 * ends, and its first answer is whole, so the reader never completes an answer from a stale report.
 */
import { deserialize, serialize } from 'node:v8';
import { assert } from '#common';
import type { ClockReading } from '../../clock/timekeeper.ts';
import type { Electorate, Position } from '../../record/replicated-record.ts';
import type { CopyVersion } from '../identity/identity-replica.ts';
import type { Reports } from './heartbeat-reports.ts';

/** The answer to a heartbeat. */
export interface Heartbeat {
  /** Whether the caller is in the responding member's record. */
  readonly isMember: boolean;
  /** The position of the responding member's committed entry. */
  readonly record: Position;
  readonly accepted: Electorate;
  readonly identity: CopyVersion;
  readonly epoch: number;
  readonly isLeading: boolean;
  readonly version: string;
  /** Sent only to members. */
  readonly reports?: Reports;
}

const shortBytes = 16;

export class HeartbeatWriter {
  private previous: string | undefined;

  write(heartbeat: Heartbeat): Buffer {
    const timeless = JSON.stringify(withTime(heartbeat, 0, 0));
    if (timeless !== this.previous) {
      const whole = serialize(heartbeat);
      this.previous = timeless;
      return whole;
    }
    const clock = clockOf(heartbeat);
    const bytes = Buffer.allocUnsafe(shortBytes);
    bytes.writeDoubleBE(clock?.wallUs ?? 0, 0);
    bytes.writeDoubleBE(clock?.exactUs ?? 0, 8);
    return bytes;
  }
}

export class HeartbeatReader {
  private previous: Heartbeat | undefined;

  /** Undefined for a refusal. */
  read(bytes: Buffer): Heartbeat | undefined {
    if (bytes.length === 0) return undefined;
    if (bytes.length !== shortBytes) this.previous = deserialize(bytes) as Heartbeat;
    assert(this.previous !== undefined, 'the first heartbeat of a connection is whole');
    if (bytes.length !== shortBytes) return this.previous;
    return withTime(this.previous, bytes.readDoubleBE(0), bytes.readDoubleBE(8));
  }
}

const clockOf = ({ reports }: Heartbeat) => reports?.clock as ClockReading | undefined;

function withTime(heartbeat: Heartbeat, wallUs: number, exactUs: number): Heartbeat {
  const reading = clockOf(heartbeat);
  if (reading === undefined) return heartbeat;
  const clock = { ...reading, wallUs, exactUs: reading.exactUs === null ? null : exactUs };
  return { ...heartbeat, reports: { ...heartbeat.reports, clock } };
}
