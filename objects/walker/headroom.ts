/**
 * Keeps space for clients while stored objects are rewritten. The old blobs are freed only later,
 * so even a rewrite that saves space first takes some.
 */
import { type Clock, Failure, renderBytes, unlessLate } from '#common';
import type { DiskClass } from '#ring';
import type { DeviceService } from '#wire';
import { type BlobLayout, disksForLength } from '../blobs/layout-disks.ts';

/** The devices that take the data of a class: all devices, unless the ring uses that class. */
export type Devices = (disks: DiskClass) => readonly Pick<DeviceService, 'status'>[];

const headroomShare = 1 / 64;
const headroomBytesMax = 2 ** 30;
const replicas = 3;
const reuseMs = 1_000;
const answerMsMax = 2_000;

export class Headroom {
  private readonly devices: Devices;
  private readonly clock: Clock;
  /** The space above the headroom, less what was taken since it was measured. */
  private readonly rooms = new Map<DiskClass, { bytes: number; readonly untilMs: number }>();
  private writingBytes = 0;

  constructor(devices: Devices, clock: Clock) {
    this.devices = devices;
    this.clock = clock;
  }

  /** Runs a write of that much data, or fails `no-headroom`. */
  async within<T>(dataBytes: number, layout: BlobLayout, write: () => Promise<T>): Promise<T> {
    const { code } = layout;
    const disks = code ? 'hdd' : disksForLength(layout.disks, dataBytes);
    const bytes = Math.ceil(dataBytes * (code ? (code.k + code.m) / code.k : replicas));
    let room = this.rooms.get(disks);
    if (room === undefined || this.clock.monotonicMs() >= room.untilMs) {
      const measured = await this.measure(disks);
      const untilMs = this.clock.monotonicMs() + reuseMs;
      room = { bytes: measured - this.writingBytes, untilMs };
      this.rooms.set(disks, room);
    }
    if (bytes > room.bytes) throw noHeadroom(`A copy of ${renderBytes(bytes)} does not fit`);
    for (const one of this.rooms.values()) one.bytes -= bytes;
    this.writingBytes += bytes;
    return await write().finally(() => {
      this.writingBytes -= bytes;
    });
  }

  /** Devices may share a file system, so the whole copy must fit on the fullest device. */
  private async measure(disks: DiskClass): Promise<number> {
    const asked = this.devices(disks).map((one) =>
      unlessLate(this.clock, answerMsMax, one.status()),
    );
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
