/**
 * Keeps space for clients while stored objects are rewritten. The old blobs are freed only later,
 * so even a rewrite that saves space first takes some.
 */
import { type Clock, Failure, renderBytes, unlessLate } from '#common';
import type { Code } from '#quorum';
import type { DeviceService } from '#wire';

export type Devices = () => readonly Pick<DeviceService, 'status'>[];

const headroomShare = 1 / 64;
const headroomBytesMax = 2 ** 30;
const replicas = 3;
const reuseMs = 1_000;
const answerMsMax = 2_000;

export class Headroom {
  private readonly devices: Devices;
  private readonly clock: Clock;
  /** The space above the headroom, less what was taken since it was measured. */
  private room = { bytes: 0, untilMs: Number.NEGATIVE_INFINITY };
  private writingBytes = 0;

  constructor(devices: Devices, clock: Clock) {
    this.devices = devices;
    this.clock = clock;
  }

  /** Runs a write of that much data, or fails `no-headroom`. */
  async within<T>(dataBytes: number, code: Code | undefined, write: () => Promise<T>): Promise<T> {
    const bytes = Math.ceil(dataBytes * (code ? (code.k + code.m) / code.k : replicas));
    if (this.clock.monotonicMs() >= this.room.untilMs) {
      const measured = await this.measure();
      const untilMs = this.clock.monotonicMs() + reuseMs;
      this.room = { bytes: measured - this.writingBytes, untilMs };
    }
    if (bytes > this.room.bytes) throw noHeadroom(`A copy of ${renderBytes(bytes)} does not fit`);
    this.room.bytes -= bytes;
    this.writingBytes += bytes;
    return await write().finally(() => {
      this.writingBytes -= bytes;
    });
  }

  /** Devices may share a file system, so the whole copy must fit on the fullest one. */
  private async measure(): Promise<number> {
    const asked = this.devices().map((one) => unlessLate(this.clock, answerMsMax, one.status()));
    const rooms = (await Promise.allSettled(asked)).flatMap((answer) => {
      // A device that is down takes no part of the copy.
      const status = answer.status === 'fulfilled' ? answer.value : undefined;
      if (status?.state !== 'ok' && status?.state !== 'full') return [];
      return status.freeBytes - Math.min(status.totalBytes * headroomShare, headroomBytesMax);
    });
    return Math.min(...rooms);
  }
}

export function noHeadroom(what: string): Failure {
  const message = `${what} beside the space that is kept for clients. Delete data or add a disk`;
  return new Failure('busy', 'no-headroom', message);
}
