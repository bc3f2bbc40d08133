/** Takes the product's reports of progress at their word, and reads what they promise. */
import type { Client, Operations } from './clients.ts';
import { account, isAcknowledgedBy, keyText, knownSinceMs } from './history.ts';
import type { Region } from './region.ts';

const waitS = 8;
const quiet = () => {};

/** A bucket's lag covers what its region has acknowledged since the peer last lost data. */
export async function believeLags({ world, history, region }: Client): Promise<void> {
  const lags = await region.member(region.sender).buckets.lags();
  await Promise.all(
    lags.map(async (lag) => {
      const peer = world.regions.find(({ name }) => name === lag.region);
      if (peer === undefined || lag.unknown !== undefined) return;
      const untilMs = world.msOf(lag.syncedUntilUs - region.skewUsMax);
      await history.believe(
        peer,
        (fact) =>
          isAcknowledgedBy(fact, region) &&
          fact.acknowledgedMs > peer.resetMs &&
          fact.acknowledgedMs < untilMs &&
          [`${account}/${fact.bucket}`, '*'].includes(lag.name),
      );
    }),
  );
}

/** `pileus region wait` also covers all that the region had when the peer was reset. */
export async function waitForPeer(client: Client): Promise<void> {
  const { world, history, region, member } = client;
  const peer = somePeer(client);
  if (peer === undefined) return;
  const startedUs = member.clock.nowUs();
  await member.link.commands['region-wait']({ name: peer.name, timeoutS: waitS }, quiet);
  const untilMs = world.msOf(startedUs - region.skewUsMax);
  if (untilMs <= peer.resetMs) return;
  world.note(`${region.name}: region wait ${peer.name} succeeds`);
  await history.believe(
    peer,
    (fact) =>
      knownSinceMs(fact, region) < (isAcknowledgedBy(fact, region) ? untilMs : peer.resetMs),
  );
}

/** After `pileus region verify`, each of two regions has all that the other had at its start. */
async function verify({ world, history, region, member }: Client, peer: Region): Promise<boolean> {
  const startedMs = world.nowMs;
  const { verified } = await member.link.commands['region-verify']({ name: peer.name }, quiet);
  world.note(`${region.name}: region verify ${peer.name} ${verified ? 'succeeds' : 'fails'}`);
  if (!verified || peer.resetMs > startedMs || region.resetMs > startedMs) return verified;
  await Promise.all([
    history.believe(peer, (fact) => knownSinceMs(fact, region) <= startedMs),
    history.believe(region, (fact) => knownSinceMs(fact, peer) <= startedMs),
  ]);
  return true;
}

/** Removes an object's row without a trace, which only a comparison can notice. */
export async function verifyAfterLostRow(client: Client): Promise<void> {
  const { world, history, region } = client;
  const peer = somePeer(client);
  const candidates = history.facts.filter(
    ({ bucket, name }) => bucket === 'plain' && name.startsWith('once-'),
  );
  if (peer === undefined || candidates.length === 0) return;
  const [fact, victim] = [world.pick(candidates), world.pick([region, peer])];
  world.note(`${victim.name} loses the row of ${keyText(fact)}`);
  for (const { key, version } of await victim.rows())
    if (key.sort === fact.name)
      for (const device of victim.devices)
        await device.survey({ what: 'forget', rows: [{ key, version }] });
  fact.knownMs.delete(victim);
  if (!(await verify(client, peer))) world.violate('region verify fails without a fault');
}

function somePeer({ world, region }: Client): Region | undefined {
  const peers = world.regions.filter((other) => other !== region);
  return peers.length === 0 ? undefined : world.pick(peers);
}

export const reportOperations: Operations = {
  wait: [1, waitForPeer],
  verify: [
    1,
    async (client) => {
      const peer = somePeer(client);
      if (peer !== undefined) await verify(client, peer);
    },
  ],
};
