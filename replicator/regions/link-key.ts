/**
 * Replaces the region's link key, which a removed member knows.
 *
 * A peer accepts the new certificate, and refuses the former one, once its directory has the new
 * fingerprint. Until then only a former key can authenticate the announcement to that peer, so the
 * record keeps the former keys.
 */
import { type Clock, isFailure, type Logger, pollUntil } from '#common';
import type { CertificateAndKey } from '#wire';
import type { RegionEntry } from './directory.ts';
import type { JoinedRegions } from './joined-regions.ts';
import { Bandwidth } from './link/bandwidth.ts';
import { dialAny } from './link/connection.ts';
import type { Transport } from './link/transport.ts';
import type { RegionStore } from './region-store.ts';

export interface LinkKeyParts {
  readonly transport: Transport;
  readonly store: RegionStore;
  readonly regions: JoinedRegions;
  readonly clock: Clock;
  readonly log: Logger;
}

const announceEveryMs = 3_000;
const callMsMax = 5_000;
const confirmMsMax = 10_000;

export class LinkKey {
  private readonly parts: LinkKeyParts;
  private announceAtMs = 0;

  constructor(parts: LinkKeyParts) {
    this.parts = parts;
  }

  /** Acts once for each rotation of the CA, and waits briefly for the reachable peers. */
  async replace(generation: number): Promise<void> {
    const { store, regions, clock } = this.parts;
    await store.refresh();
    if (store.record.keyRotation?.generation === generation) return;
    const reachable = store.peers.filter(({ name }) => regions.isReachable(name));
    await store.replaceKey(generation);
    this.announceAtMs = 0;
    await pollUntil({ clock, everyMs: 250, limitMs: confirmMsMax }, async () => {
      await this.tick();
      return reachable.every(({ name }) => regions.isReachable(name));
    });
    await this.tick();
  }

  /**
   * Tells the unreachable peers without waiting, including a peer that had the new key and was
   * rolled back.
   */
  async tick(): Promise<void> {
    const { store, regions, clock } = this.parts;
    if (store.record.keyRotation === undefined) return;
    if (clock.monotonicMs() >= this.announceAtMs) {
      this.announceAtMs = clock.monotonicMs() + announceEveryMs;
      for (const peer of store.peers.filter(({ name }) => !regions.isReachable(name)))
        for (const key of store.formerKeys) void this.announce(peer, key);
    }
    const { certificate } = store.own;
    const informed = store.peers
      .filter(({ name }) => regions.isReachable(name))
      .map(({ id }) => id);
    const { isReplaced, waitsFor } = store.record.keyRotation;
    if (!isReplaced || !waitsFor.some((id) => informed.includes(id))) return;
    await store.update(({ keyRotation, certificate: present }) => {
      if (!keyRotation?.isReplaced || present !== certificate) return {};
      const left = keyRotation.waitsFor.filter((id) => !informed.includes(id));
      return { keyRotation: { ...keyRotation, waitsFor: left } };
    });
  }

  /** Where a removed member can still act as this region. */
  problems(): string[] {
    const { record, peers, self } = this.parts.store;
    const { isReplaced = true, waitsFor = [] } = record.keyRotation ?? {};
    return peers
      .filter(({ id }) => waitsFor.includes(id))
      .map(({ name }) =>
        isReplaced
          ? `region ${name} still accepts the former link key of ${self.name}, until the two connect. Meanwhile block removed members from its region port`
          : `the link key of ${self.name} was not replaced, because region ${name} ran release 0.3. Run pileus ca rotate again`,
      );
  }

  private async announce({ name, addresses }: RegionEntry, own: CertificateAndKey): Promise<void> {
    const { transport, store, clock, log } = this.parts;
    // The peer may have replaced its key too, so this directory is sent to a server with any
    // certificate, and has only this region's entry.
    const directory = { ...store.directory, regions: [store.self], removed: [] };
    const target = { transport, region: name, own, bandwidth: new Bandwidth(clock) };
    try {
      const connection = await dialAny(addresses, { ...target, fingerprint: null }, async (one) => {
        await one.call('link/merge', [directory], callMsMax);
      });
      connection.close();
    } catch (error) {
      // The peer is down, or knows another of the keys. It stays unreachable, and is told again.
      log[isFailure(error) ? 'debug' : 'error']({ err: error }, 'cannot announce the link key');
    }
  }
}
