/** The ring and the state of its devices at one time, and what is quarantined on them. */

import { type Clock, isFailure } from '#common';
import {
  type Code,
  type FragmentDevice,
  fragmentPlacementOfRing,
  ownersOf,
  type Placement,
  type RingLike,
  ringPlacement,
} from '#quorum';
import { removedMark } from '#ring';
import { type DeviceService, type DeviceStatus, isHardDisk } from '#wire';
import { DeviceClient } from '../devices/device-client.ts';
import { type Place, ReadQueue } from './read-queue.ts';

export interface VerifiedRing extends RingLike {
  readonly devices?: readonly ((FragmentDevice & { readonly meta?: string }) | undefined)[];
}

export interface ViewParts {
  readonly ring: VerifiedRing;
  readonly devices: ReadonlyMap<number, DeviceService>;
  readonly clock: Clock;
  readonly timeoutMs: number;
  /** Counts the devices that are away as lost for good. */
  readonly assumesLost: boolean;
  readonly signal?: AbortSignal | undefined;
}

/** `absent` also stands for a device that was given up, or that a refill has yet to fill. */
export type NoAnswer = 'absent' | 'corrupt' | 'away';

/** With more quarantined records than this, every record is read. */
const quarantinedMax = 10_000;
const busyTriesMax = 4;
const busyPauseMs = 100;

/** Building the placements takes long on a large ring. */
const placements = new WeakMap<VerifiedRing, Placements>();

class Placements {
  readonly replicas: Placement;
  private readonly ring: VerifiedRing;
  private readonly widths = new Map<
    number,
    ReturnType<ReturnType<typeof fragmentPlacementOfRing>>
  >();

  constructor(ring: VerifiedRing) {
    this.ring = ring;
    // During a ring change the new devices may still be empty.
    this.replicas = ringPlacement(ring.before ?? ring);
  }

  ofWidth(width: number) {
    return this.widths.getOrInsertComputed(width, () => fragmentPlacementOfRing(this.ring)(width));
  }
}

export class DeviceView {
  readonly ring: VerifiedRing;
  /** Devices that do not answer, and may return. */
  readonly away = new Set<number>();
  hasHardDisks = false;
  /** Why the last device that had reported its status was given up. */
  lastError: string | undefined;
  private readonly parts: ViewParts;
  private readonly placements: Placements;
  private readonly answering = new Map<number, DeviceClient>();
  private readonly queues = new Map<number, ReadQueue>();
  private readonly refilling = new Set<number>();
  private readonly quarantined = new Set<string>();

  static async survey(parts: ViewParts): Promise<DeviceView> {
    const view = new DeviceView(parts);
    const ids = parts.ring.devices?.flatMap((one) => one?.id ?? []) ?? [...parts.devices.keys()];
    const kept = ids.filter((id) => parts.ring.devices?.[id]?.meta !== removedMark);
    await Promise.all(kept.map((id) => view.meet(id)));
    return view;
  }

  private constructor(parts: ViewParts) {
    this.parts = parts;
    this.ring = parts.ring;
    this.placements = placements.get(parts.ring) ?? new Placements(parts.ring);
    placements.set(parts.ring, this.placements);
  }

  /** The devices that answer. */
  get devices(): number[] {
    return [...this.answering.keys()];
  }

  /** Whether the device has everything that it acknowledged. */
  isWhole(device: number): boolean {
    return this.answering.has(device) && !this.refilling.has(device);
  }

  get isUncertain(): boolean {
    return this.away.size > 0 && !this.parts.assumesLost;
  }

  /** Whether every acknowledged row is on a device that answers. */
  get hasAllRows(): boolean {
    if (this.refilling.size === 0 && this.away.size === 0) return true;
    for (const primaries of this.placements.replicas.replicaSets()) {
      const whole = primaries.filter((device) => this.isWhole(device)).length;
      if (whole < (this.parts.assumesLost ? 1 : Math.ceil(primaries.length / 2))) return false;
    }
    return true;
  }

  get hasBulk(): boolean {
    return this.placements.replicas.classes !== undefined;
  }

  primariesOf(hash: number): readonly number[] {
    return this.placements.replicas.primariesOf(hash);
  }

  /** For each fragment: its primary, and during a ring change also the former primary. */
  fragmentHomes({ k, m }: Code, hash: number): number[][] {
    const placement = this.placements.ofWidth(k + m);
    const former = ownersOf(placement.formerOf?.(hash) ?? [], k + m);
    return ownersOf(placement.primariesOf(hash), k + m).map((owner, index) => [
      ...new Set([former[index] ?? owner, owner]),
    ]);
  }

  /** Takes a blob's or a fragment's ID, or a row's sort key. */
  mayBeQuarantined(name: string): boolean {
    return this.quarantined.size >= quarantinedMax || this.quarantined.has(name);
  }

  async ask<T>(device: number, run: (service: DeviceService) => Promise<T>): Promise<T | NoAnswer> {
    for (let tries = 1; ; tries++) {
      this.parts.signal?.throwIfAborted();
      const peer = this.answering.get(device);
      if (peer === undefined) return this.away.has(device) ? 'away' : 'absent';
      try {
        return await peer.call(run);
      } catch (error) {
        if (!isFailure(error)) throw error;
        if (error.kind === 'corrupt') return 'corrupt';
        if (error.kind === 'missing' || error.code === 'device-refilling') return 'absent';
        if (error.kind === 'busy' && tries < busyTriesMax)
          await this.parts.clock.sleep(tries * busyPauseMs);
        else this.giveUp(device, error.message);
      }
    }
  }

  /**
   * With hard disks a check probes many items at once, and each device reads one item at a time.
   */
  queueRead<T>(device: number, place: Place, read: () => Promise<T>): Promise<T> {
    if (!this.hasHardDisks) return read();
    const queue = this.queues.getOrInsertComputed(device, () => new ReadQueue());
    return queue.within(place, read);
  }

  /** For the life of this view, so that a hung device costs one timeout. */
  giveUp(device: number, reason?: string): void {
    this.lastError = reason ?? this.lastError;
    if (this.answering.delete(device)) this.away.add(device);
  }

  private async meet(device: number): Promise<void> {
    const service = this.parts.devices.get(device);
    const peer = service && new DeviceClient({ ...this.parts, device, service });
    const status: DeviceStatus | undefined = await peer?.findStatus();
    if (!peer || !status || status.state === 'failed' || status.state === 'closed') {
      this.away.add(device);
      return;
    }
    this.answering.set(device, peer);
    this.hasHardDisks ||= isHardDisk(status.disk);
    if (status.refilling === true) this.refilling.add(device);
    if (status.quarantined > 0) await this.listQuarantined(device);
  }

  private async listQuarantined(device: number): Promise<void> {
    let after: string | undefined;
    do {
      const request = { what: 'quarantined', limit: 1000, ...(after && { after }) } as const;
      const page = await this.ask(device, (service) => service.survey(request));
      if (typeof page === 'string') return this.giveUp(device);
      for (const { row, blob } of page.quarantined)
        this.quarantined.add(row?.sort ?? blob?.id ?? '');
      after = page.next;
    } while (after !== undefined && this.quarantined.size < quarantinedMax);
  }
}
