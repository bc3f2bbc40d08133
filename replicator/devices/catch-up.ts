/**
 * Tracks devices that may have missed writes. A remote device is *catching up* from its node's
 * return until a complete pass that began afterwards finds nothing to copy to it. In a cluster, all
 * devices start in this state.
 */

import type { DeviceClient } from './device-client.ts';
import type { Layout } from './layout.ts';

/** Each device's count of reconnections at the start of a pass. */
export type ReconnectCounts = ReadonlyMap<DeviceClient, number>;

/** A device that cannot catch up, such as a full one, must not keep repair at full speed. */
const urgentPassesMax = 5;

export class CatchUp {
  private readonly layout: Pick<Layout, 'peers'>;
  private readonly confirmed = new WeakMap<DeviceClient, number>();
  private readonly failed = new WeakMap<DeviceClient, { returns: number; passes: number }>();

  constructor(layout: Pick<Layout, 'peers'>) {
    this.layout = layout;
  }

  get devices(): number[] {
    return this.pending().map(({ device }) => device);
  }

  /** Whether a pass should run immediately and without pauses. */
  get isUrgent(): boolean {
    return this.pending().some((peer) => this.failedPasses(peer, peer.returns) < urgentPassesMax);
  }

  begin(): ReconnectCounts {
    return new Map(this.pending().map((peer) => [peer, peer.returns]));
  }

  end(begun: ReconnectCounts, isComplete: (device: number) => boolean): void {
    for (const [peer, returns] of begun)
      if (isComplete(peer.device)) this.confirmed.set(peer, returns);
      else this.failed.set(peer, { returns, passes: this.failedPasses(peer, returns) + 1 });
  }

  private pending(): DeviceClient[] {
    const { peers } = this.layout;
    if (!peers.some(({ isRemote }) => isRemote)) return [];
    return peers.filter((peer) => !peer.isSilent && this.confirmed.get(peer) !== peer.returns);
  }

  private failedPasses(peer: DeviceClient, returns: number): number {
    const failed = this.failed.get(peer);
    return failed?.returns === returns ? failed.passes : 0;
  }
}
