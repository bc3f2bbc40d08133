/** A simulated guest. It verifies the whole volume, then reads, writes, flushes and trims. */
import type { Random, VirtualClock } from '#common';
import { commandFlag } from '#common/nbd/protocol';
import type { Moments } from './content.ts';
import type { Gateway } from './gateway.ts';
import { MultiConnDisk } from './multi-conn-disk.ts';
import { sectorBytes, stamped, stampsIn } from './stamps.ts';
import type { Range, VolumeModel } from './volume-model.ts';

export interface GuestParts {
  readonly time: VirtualClock;
  readonly random: Random;
  readonly moments: Moments;
  readonly volume: VolumeModel;
  readonly gateway: Gateway;
  readonly report: (violation: string) => void;
  /** The mean delay between two requests of one worker. */
  readonly thinkMs: number;
  readonly onAnswer: () => void;
  /** Called as soon as a long write has been acknowledged as durable. */
  readonly onLongWrite: () => void;
}

const workers = 3;
const burstLength = 4;
const readSectors = 128;
const hotSpotBlocks = 5;
/** One request in this many moves the hot spot. */
const hotSpotEvery = 40;

export class Guest {
  readonly volume: VolumeModel;
  readonly gateway: Gateway;
  private readonly parts: GuestParts;
  private readonly disk: MultiConnDisk;
  private isHere = true;
  private working = 0;
  /** The flush interval, which varies between guests. */
  private readonly flushMs: number;
  private flushedMs = 0;
  /** The first sector of the hot spot, which is overwritten repeatedly and then left alone. */
  private hotSpot = 0;

  constructor(parts: GuestParts) {
    const { time, random, volume, gateway } = parts;
    this.parts = parts;
    this.volume = volume;
    this.gateway = gateway;
    this.flushMs = 200 * 10 ** (random.unit() * 2);
    const report = (violation: string) => this.report(violation);
    const connect = gateway.connect.bind(gateway);
    this.disk = new MultiConnDisk(
      { time, random, connect, exportName: volume.id, report },
      random.below(2) === 0 && gateway.offersMultiConn ? 2 : 1,
    );
    volume.guests.add(this);
  }

  /** Resolves when the guest is running or has left. */
  async start(): Promise<void> {
    const { volume, moments, time, gateway } = this.parts;
    const takeOver = time.after(gateway.takeOverMs, () => {
      volume.doubt();
    });
    await this.disk.ready;
    takeOver.cancel();
    const requested = moments.next();
    const seen = await this.readAll();
    if (!this.isHere) return;
    // An earlier guest's unflushed writes are visible, but a power loss could still drop them.
    await this.disk.any.flush();
    if (!this.isHere) return;
    if (volume.guests.size === 1) {
      const wrong = volume.settle(seen, requested);
      if (wrong !== undefined) return this.report(`a new guest: ${wrong}`);
    }
    for (let worker = 0; worker < workers; worker++) void this.work();
    // After a reconnect, verify that no acknowledged write was lost.
    for (const connection of this.disk.connections) connection.onReturn = () => void this.review();
  }

  private async review(): Promise<void> {
    const { sectors } = this.volume;
    for (let first = 0; first < sectors && this.isHere; first += readSectors)
      await this.read({ first, count: Math.min(readSectors, sectors - first) });
  }

  /** The number of I/O errors that the guest has seen. */
  get errors(): number {
    return this.disk.errors;
  }

  cut(): void {
    this.disk.cut();
  }

  abandon(): void {
    this.disk.any.abandon(!this.gateway.offersMultiConn);
  }

  /** Completes its requests and disconnects. Most guests flush first. */
  async leave(): Promise<void> {
    this.isHere = false;
    while (this.working > 0 && this.volume.guests.has(this)) await this.parts.time.sleep(50);
    if (!this.volume.guests.has(this)) return;
    if (this.flushMs < 10_000) await this.flush();
    this.disk.leave();
    this.volume.guests.delete(this);
  }

  vanish(): void {
    this.isHere = false;
    this.disk.vanish();
    this.volume.guests.delete(this);
  }

  private report(violation: string): void {
    this.parts.report(`volume ${this.volume.number} at ${this.gateway.name}: ${violation}`);
  }

  private async readAll(): Promise<(number | undefined)[]> {
    const seen: (number | undefined)[] = [];
    const { sectors } = this.volume;
    for (let first = 0; first < sectors && this.volume.guests.has(this); first += readSectors) {
      const count = Math.min(readSectors, sectors - first);
      const bytes = await this.disk.any.read(first * sectorBytes, count * sectorBytes);
      seen.push(...stampsIn(bytes, first));
    }
    return seen;
  }

  private async work(): Promise<void> {
    const { time, random, thinkMs, onAnswer } = this.parts;
    while (this.isHere) {
      // Requests come in bursts, which overwrite the same sectors.
      const isBurst = random.below(burstLength) > 0;
      await time.sleep(random.unit() * 2 * thinkMs * (isBurst ? 0.1 : burstLength - 1));
      if (!this.isHere) return;
      this.working += 1;
      await this.one();
      this.working -= 1;
      onAnswer();
    }
  }

  private async one(): Promise<void> {
    const { random, time } = this.parts;
    if (time.monotonicMs() - this.flushedMs > this.flushMs) return await this.flush();
    const kind = random.below(20);
    if (kind === 11 && this.flushMs < 5000) return await this.stream();
    const range = this.range();
    if (kind < 8) return await this.read(range);
    const unlock = this.volume.lock(range);
    if (unlock === undefined) return;
    if (kind < 10) await this.zero(range, kind === 8 ? 'trim' : 'zeroes');
    else await this.write(range, kind === 10 && this.flushMs < 1000 ? commandFlag.fua : 0);
    unlock();
  }

  /** Long writes in order, each with a flush, as from a client with write-through. */
  private async stream(): Promise<void> {
    const { random, volume } = this.parts;
    const count = 24 + random.below(9);
    await this.flush();
    for (let at = 0, first = random.below(volume.sectors); at < burstLength; at++, first += count) {
      const fits = this.isHere && first + count <= volume.sectors;
      const unlock = fits ? volume.lock({ first, count }) : undefined;
      if (unlock === undefined) return;
      await this.write({ first, count }, 0);
      unlock();
      await this.flush();
      this.parts.onLongWrite();
    }
  }

  /** Most ranges are small, and half are in the hot spot. */
  private range(): Range {
    const { random, volume } = this.parts;
    const { sectors } = volume;
    if (random.below(hotSpotEvery) === 0) this.hotSpot = random.below(sectors) & ~7;
    if (random.below(2) === 0) {
      const first = Math.min(this.hotSpot + 8 * random.below(hotSpotBlocks), sectors - 8);
      return { first, count: 1 + random.below(8) };
    }
    const size = random.below(10);
    const length = size === 0 ? 1 + random.below(160) : 8 * (1 + random.below(size < 7 ? 1 : 6));
    const count = Math.min(length, sectors);
    const first = random.below(sectors - count + 1);
    return size < 8 ? { first: Math.min(first & ~7, sectors - count), count } : { first, count };
  }

  private async flush(): Promise<void> {
    const requested = this.parts.moments.next();
    this.flushedMs = requested;
    await this.disk.any.flush();
    this.volume.flushed(requested);
  }

  private async read({ first, count }: Range): Promise<void> {
    const { moments } = this.parts;
    const from = moments.next();
    const bytes = await this.disk.any.read(first * sectorBytes, count * sectorBytes);
    const seen = stampsIn(bytes, first);
    const wrong = this.volume.content.misread(first, seen, { from, until: moments.next() });
    if (wrong !== undefined) this.report(`read at ${from}: ${wrong}`);
  }

  private async write({ first, count }: Range, flags: number): Promise<void> {
    const stamp = this.volume.nextStamp();
    const write = this.volume.begin({ first, count }, stamp);
    await this.disk.any.write(first * sectorBytes, stamped(stamp, first, count), flags);
    write.answered = this.parts.moments.next();
    if (flags !== 0) this.volume.flushed(write.requested);
  }

  private async zero({ first, count }: Range, how: 'trim' | 'zeroes'): Promise<void> {
    const write = this.volume.begin({ first, count }, 0);
    await this.disk.any.zero(first * sectorBytes, count * sectorBytes, how);
    write.answered = this.parts.moments.next();
  }
}
