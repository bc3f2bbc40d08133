/** Decides for the disk monitor, and for moves of stores, whether quorums can spare a device. */
import type { Clock } from '#common';
import type { RingView } from '#ring';
import type { Quorums } from '#storage-node';
import type { DeviceService, DeviceStatus } from '#wire';
import { exposureOf } from '../ring/ring-exposure.ts';

/** The state that is available in a process with a cluster client. */
export interface KnownCluster {
  readonly view: RingView;
  readonly devices: ReadonlyMap<number, DeviceService>;
}

/** The polling interval for all devices while a responsive disk is unhealthy. */
const pollMs = 1000;
/** A device that has not answered for this long counts as unusable. */
const answerMsMax = 3000;

export class RingQuorums implements Quorums {
  /** Unknown in a storage node, and while the process starts. */
  cluster: KnownCluster | undefined;
  private readonly findView: () => RingView | undefined;
  private readonly clock: Clock;
  /** When each device last reported that it serves. */
  private readonly usableMs = new Map<number, number>();
  private readonly queried = new Set<number>();
  private polledMs = Number.NEGATIVE_INFINITY;
  private pollingSinceMs = 0;

  /** `findView` is used without a `cluster`. It returns the same object until the ring changes. */
  constructor(findView: () => RingView | undefined, clock: Clock) {
    this.findView = findView;
    this.clock = clock;
  }

  survive(devices: readonly number[], lost: readonly number[]): boolean {
    const view = this.cluster?.view ?? this.findView();
    if (view === undefined) return false;
    return exposureOf(view).keepsMajorities(devices, new Set([...devices, ...lost]));
  }

  findUnusable(): readonly number[] | undefined {
    if (this.cluster === undefined) return undefined;
    const { view, devices } = this.cluster;
    const nowMs = this.clock.monotonicMs();
    if (nowMs - this.polledMs > answerMsMax) this.pollingSinceMs = nowMs;
    if (nowMs - this.polledMs >= pollMs) {
      this.polledMs = nowMs;
      for (const [id, device] of devices) void this.query(id, device);
    }
    // The first poll has not finished yet.
    if (nowMs - this.pollingSinceMs < pollMs) return undefined;
    const isUsable = (id: number) =>
      devices.get(id)?.contact?.isResponsive !== false &&
      nowMs - (this.usableMs.get(id) ?? Number.NEGATIVE_INFINITY) <= answerMsMax;
    return view.devices.flatMap((one) => (one === undefined || isUsable(one.id) ? [] : one.id));
  }

  /** Without a cluster client, only the devices of this process are known to the caller. */
  async arePeersInService(device: number): Promise<boolean> {
    if (this.cluster === undefined) return true;
    const { view, devices } = this.cluster;
    const sinceMs = this.clock.monotonicMs() - pollMs;
    const isUsable = (id: number) => (this.usableMs.get(id) ?? Number.NEGATIVE_INFINITY) >= sinceMs;
    const peers = [...exposureOf(view).sharingWith(new Set([device]))].filter(
      (id) => id !== device,
    );
    if (peers.some((id) => devices.get(id)?.contact?.isResponsive === false)) return false;
    const due = [...devices].filter(([id]) => peers.includes(id) && !isUsable(id));
    await Promise.all(due.map(([id, peer]) => this.query(id, peer)));
    return peers.every(isUsable);
  }

  private async query(id: number, device: DeviceService): Promise<void> {
    if (this.queried.has(id)) return;
    this.queried.add(id);
    const [answer] = await Promise.allSettled([device.status()]);
    this.queried.delete(id);
    if (answer.status === 'fulfilled' && servesAll(answer.value))
      this.usableMs.set(id, this.clock.monotonicMs());
    else this.usableMs.delete(id);
  }
}

/** Two machines that each have an unhealthy disk must not both rely on the other's. */
const servesAll = ({ state, refilling, disk }: DeviceStatus): boolean =>
  state === 'ok' && refilling !== true && (disk?.health ?? 'healthy') === 'healthy';
