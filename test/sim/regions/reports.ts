/** Takes the product's reports of progress at their word, and reads what they promise. */
import type { Client, Operations } from './clients.ts';
import { account, isAcknowledgedBy, knownSinceMs } from './history.ts';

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
export async function waitForPeer({ world, history, region, member }: Client): Promise<void> {
  const peers = world.regions.filter((other) => other !== region);
  if (peers.length === 0) return;
  const peer = world.pick(peers);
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

export const reportOperations: Operations = {
  wait: [1, waitForPeer],
};
