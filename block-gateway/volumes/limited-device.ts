/**
 * One connection's view of a volume, with QoS limits. A disconnect cancels queued requests, and its
 * session decides whether it may still write.
 */

import type { AllocationRun } from '../engine/segments/allocation.ts';
import type { Volume } from '../engine/volume.ts';
import type { NbdDevice, Reservation } from '../nbd/exports.ts';
import type { NbdWriter, VolumeSeat } from './holder/held-volume.ts';
import type { WriterPolicy } from './holder/router.ts';
import type { SessionConnection } from './holder/sessions.ts';

export interface LimitedDeviceParts {
  readonly seat: VolumeSeat;
  readonly writer: NbdWriter;
  readonly policy: () => Pick<WriterPolicy, 'mayReadNow' | 'read'>;
  readonly session: SessionConnection;
}

export class LimitedDevice implements NbdDevice {
  private readonly seat: VolumeSeat;
  private readonly signal: AbortSignal;
  private readonly writer: NbdWriter;
  private readonly policy: LimitedDeviceParts['policy'];
  private readonly session: SessionConnection;

  constructor({ seat, writer, policy, session }: LimitedDeviceParts) {
    this.session = session;
    this.seat = seat;
    this.signal = writer.gone;
    this.writer = writer;
    this.policy = policy;
  }

  private get volume(): Volume {
    return this.seat.volume;
  }

  get sizeBytes(): number {
    return this.writer.volume.sizeBytes;
  }

  readNow(offset: number, length: number, target: Buffer, at: number): boolean {
    const { limits } = this.volume;
    this.session.noteRead(offset, length);
    if (!this.policy().mayReadNow(this.writer) || !limits.tryTake('read', length)) return false;
    if (this.volume.readNow(offset, length, target, at)) return true;
    limits.giveBack('read', length);
    return false;
  }

  async read(offset: number, length: number, target: Buffer, at: number): Promise<void> {
    const { limits } = this.volume;
    this.session.noteRead(offset, length);
    if (!limits.unlimited) await limits.take('read', length, this.signal);
    await this.policy().read(this.writer, () => this.volume.read(offset, length, target, at));
  }

  writeNow(offset: number, source: Buffer, from: number, length: number): boolean {
    const { limits } = this.volume;
    if (!this.session.admitWriteNow(offset, length) || !limits.tryTake('write', length))
      return false;
    if (this.volume.writeNow(offset, source, from, length)) return true;
    limits.giveBack('write', length);
    return false;
  }

  async write(offset: number, source: Buffer, from: number, length: number): Promise<void> {
    const { limits } = this.volume;
    const admitted = await this.session.admitWrite(offset, length);
    if (!limits.unlimited) await limits.take('write', length, this.signal);
    await this.volume.write(offset, source, from, length, admitted);
  }

  reserve(offset: number, length: number, onRevoked: () => void): Reservation | undefined {
    const reservation = this.volume.reserve(offset, length, onRevoked);
    if (reservation === undefined) return undefined;
    const commit = (): boolean => {
      const { limits } = this.volume;
      if (!this.session.admitWriteNow(offset, length) || !limits.tryTake('write', length))
        return false;
      if (reservation.commit()) return true;
      limits.giveBack('write', length);
      return false;
    };
    return { ...reservation, commit };
  }

  async patch(offset: number, source: Buffer, from: number, length: number): Promise<void> {
    const { limits } = this.volume;
    const admitted = await this.session.admitWrite(offset, length);
    if (!limits.unlimited) await limits.take('write', length, this.signal);
    await this.volume.patch(offset, source, from, length, admitted);
  }

  zeroNow(offset: number, length: number): boolean {
    const { limits } = this.volume;
    if (!this.session.admitWriteNow(offset, length) || !limits.tryTake('write', 0)) return false;
    if (this.volume.zeroNow(offset, length)) return true;
    limits.giveBack('write', 0);
    return false;
  }

  async zero(offset: number, length: number): Promise<void> {
    const { limits } = this.volume;
    const admitted = await this.session.admitWrite(offset, length);
    if (!limits.unlimited) await limits.take('write', 0, this.signal);
    await this.volume.zero(offset, length, admitted);
  }

  /** A fenced client's earlier writes may be gone. */
  flush(): Promise<void> {
    const { right } = this.session;
    return right.isFenced() ? right.acquire() : this.volume.flush();
  }

  prefetch(offset: number, length: number): void {
    this.volume.prefetch(offset, length);
  }

  /** Under QoS limits, holes take the ordinary read path, so that they are charged too. */
  isHole(offset: number, length: number): boolean {
    this.session.noteRead(offset, length);
    if (!this.policy().mayReadNow(this.writer)) return false;
    return this.volume.limits.unlimited && this.volume.isHole(offset, length);
  }

  allocation(offset: number, length: number, runsMax: number): AllocationRun[] {
    return this.volume.allocation(offset, length, runsMax);
  }
}
