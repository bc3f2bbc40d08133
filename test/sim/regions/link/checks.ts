/** The guarantees of replicator/regions/DESIGN.md, as checks. */
import { isDeepStrictEqual } from 'node:util';
import { assert } from '#common';
import { Bandwidth } from '#replicator/regions/link/bandwidth';
import { Connection } from '#replicator/regions/link/connection';
import type { SimRegion } from './sim-region.ts';

/** A heartbeat interval, the heartbeat's timeout, and storing a merged directory. */
const detectionMsMax = 7_000;
/** The takeover delay, and a refresh before and after it. */
const takeoverMsMax = 13_000;
/** A controller's claim lasts 3 s, and the lease that it overrides 7 s. */
const overlapMsMax = 11_000;

/** These hold at every moment, under any faults. */
export function checkInvariants(region: SimRegion, all: readonly SimRegion[]): void {
  const { scene, network } = region.world;
  const { running } = region;
  const nowMs = scene.clock.monotonicMs();
  const senders = running.filter(({ link }) => link.regions.isSender()).length;
  if (running.length === 0 || running.some((one) => !one.hasQuorum || !one.link.store.wasJoined))
    region.disturbedAtMs = nowMs;
  scene.check(
    senders > 0 || nowMs - region.disturbedAtMs < takeoverMsMax,
    `${region.name} has no sender`,
  );
  scene.check(
    senders < 2 || nowMs - region.claimedAtMs < overlapMsMax,
    `${region.name} has two senders`,
  );
  for (const member of running) {
    const { store, regions, witness } = member.link;
    // Nobody can know of a rollback before the two regions have spoken.
    const isUnnoticed = ({ rolledBackAtMs: atMs }: SimRegion, noticedAtUs: readonly number[]) =>
      atMs !== undefined && (noticedAtUs.at(-1) ?? 0) < member.clock.nowUs() - (nowMs - atMs) * 1e3;
    for (const peer of store.peers) {
      scene.check(
        !regions.isReachable(peer.name) || network.silenceMs(member, peer.name) < detectionMsMax,
        `${member.address} reports the silent region ${peer.name} as reachable`,
      );
      const report = regions.lag.reportOf(peer);
      // Replication starts at the join, so no earlier write can be missing.
      const actualUs = (from: SimRegion, to: SimRegion) =>
        Math.max(to.writes.completeUntilUs(from.name), peer.joinedAtUs, store.self.joinedAtUs);
      const other = all.find(({ name }) => name === peer.name);
      assert(other !== undefined, 'every peer is simulated');
      scene.check(
        report.syncedUntilUs <= actualUs(region, other) ||
          isUnnoticed(other, witness.pairWith(peer).peer.rollbacksAtUs),
        `${member.address} understates the lag to ${peer.name}`,
      );
      scene.check(
        report.receivedUntilUs <= actualUs(other, region) ||
          isUnnoticed(region, witness.record.rollbacksAtUs),
        `${member.address} understates the lag from ${peer.name}`,
      );
    }
  }
}

/** These hold once the faults and the operator's command have ended. */
export async function checkConverged(
  joined: readonly SimRegion[],
  others: readonly SimRegion[],
): Promise<void> {
  const [first] = joined;
  assert(first !== undefined, 'one region always stays');
  const { scene } = first.world;
  const { directory } = await first.storedRecord();
  const names = (regions: readonly { name: string }[]) => `${regions.map((r) => r.name).sort()}`;
  scene.check(
    names(directory.regions) === names(joined),
    `the directory lists ${names(directory.regions)} instead of ${names(joined)}`,
  );
  scene.check(
    joined.some(({ name }) => name === directory.home.name),
    "identity's home is not joined",
  );
  for (const { address, link, clock } of joined.flatMap(({ running }) => running)) {
    scene.check(
      isDeepStrictEqual(link.store.directory, directory),
      `${address} has a different directory`,
    );
    for (const peer of link.store.peers) {
      scene.check(link.regions.isReachable(peer.name), `${address} cannot reach ${peer.name}`);
      const { syncedUntilUs, unknown } = link.regions.lag.reportOf(peer);
      const lagUs = clock.nowUs() - syncedUntilUs;
      scene.check(unknown === undefined, `the lag at ${address} stays unknown, because ${unknown}`);
      scene.check(lagUs < 10e6, `the lag from ${address} to ${peer.name} does not recover`);
    }
  }
  for (const region of joined) {
    const epochs = region.running.map(({ link }) => link.regions.self.epoch);
    const known = joined
      .flatMap(({ running }) => running)
      .flatMap(({ link }) => link.regions.list().filter(({ name }) => name === region.name));
    scene.check(
      new Set([...epochs, ...known.map(({ epoch }) => epoch)]).size === 1,
      `the members disagree about the epoch of ${region.name}`,
    );
    scene.check(
      region.rolledBackAtMs !== undefined || region.settledEpoch === epochs[0],
      `${region.name} has a new epoch without a rollback`,
    );
    region.settledEpoch = epochs[0] ?? '';
    region.rolledBackAtMs = undefined;
  }
  for (const other of others) await checkRefused(other, joined);
}

async function checkRefused(outsider: SimRegion, joined: readonly SimRegion[]): Promise<void> {
  const { scene, network } = outsider.world;
  const caller = scene.pick(outsider.running);
  const { own, peers, wasJoined } = caller.link.store;
  scene.check(peers.length === 0, `${outsider.name} is not joined but has peers`);
  const { address, region, link } = scene.pick(joined.flatMap(({ running }) => running));
  const connection = await Connection.dial({
    transport: network.transportOf(caller),
    region,
    address,
    fingerprint: link.store.self.fingerprint,
    own,
    bandwidth: new Bandwidth(caller.clock),
  });
  const code = await scene.attempt(() => connection.call('link/heartbeat', ['']));
  connection.close();
  scene.check(
    code === (wasJoined ? 'region-removed' : 'region-unknown'),
    `${address} answers ${outsider.name} with ${code ?? 'success'}`,
  );
}
