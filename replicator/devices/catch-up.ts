/**
 * Tracks devices that may have missed writes. A remote device is *catching up* from its node's
 * return until a complete pass that began afterwards finds nothing to copy to it. In a cluster, all
 * devices start in this state. On a single machine they do so only for fragments, whose rebuild a
 * restart may have interrupted.
 */

import type { DeviceClient } from './device-client.ts';
import type { Layout } from './layout.ts';

/** Each device's count of reconnections at the start of a pass. */
export type ReconnectCounts = ReadonlyMap<DeviceClient, number>;

/** A device that cannot catch up, such as a full one, must not keep repair at full speed. */
const urgentPassesMax = 5;

export class CatchUp {
  /** Devices that are known to lack data, until they have caught up. */
  readonly added = new Set<number>();
  private readonly layout: Pick<Layout, 'peers'>;
  private readonly confirmed = new WeakMap<DeviceClient, number>();
  private readonly failed = new WeakMap<DeviceClient, { returns: number; passes: number }>();
  private readonly hasFragments: (() => boolean) | undefined;

  constructor(layout: Pick<Layout, 'peers'>, hasFragments?: () => boolean) {
    this.layout = layout;
    this.hasFragments = hasFragments;
  }

  get devices(): number[] {
    return this.pending().map(({ device }) => device);
  }

  /** Whether a pass should run immediately and without pauses. */
  get isUrgent(): boolean {
    return this.pending().some((peer) => this.failedPasses(peer, peer.returns) < urgentPassesMax);
  }

  /** The device lacks data although it was not away. */
  add(peer: DeviceClient): void {
    this.added.add(peer.device);
    this.confirmed.delete(peer);
    this.failed.delete(peer);
  }

  begin(): ReconnectCounts {
    // A pass that finds no fragments counts too, or the first one written would look like a fault.
    const peers = this.hasFragments === undefined ? this.pending() : this.unconfirmed();
    return new Map(peers.map((peer) => [peer, peer.returns]));
  }

  end(begun: ReconnectCounts, isComplete: (device: number) => boolean): void {
    for (const [peer, returns] of begun)
      if (isComplete(peer.device)) {
        this.confirmed.set(peer, returns);
        if (peer.returns === returns) this.added.delete(peer.device);
      } else this.failed.set(peer, { returns, passes: this.failedPasses(peer, returns) + 1 });
  }

  private pending(): DeviceClient[] {
    const isCluster = this.layout.peers.some(({ isRemote }) => isRemote);
    return isCluster || this.hasFragments?.() === true ? this.unconfirmed() : [];
  }

  private unconfirmed(): DeviceClient[] {
    const { peers } = this.layout;
    return peers.filter((peer) => !peer.isSilent && this.confirmed.get(peer) !== peer.returns);
  }

  private failedPasses(peer: DeviceClient, returns: number): number {
    const failed = this.failed.get(peer);
    return failed?.returns === returns ? failed.passes : 0;
  }
}
