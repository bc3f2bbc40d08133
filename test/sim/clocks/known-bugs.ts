/** Decisions that trust a clock which has jumped by days. */
import type { Bug } from '../bug.ts';

const trusting = (file: string, from: string) => ({
  file,
  from,
  to: from.replace(/(earliest|latest)Us/, 'nowUs'),
});

export const clockBugs: readonly Bug[] = [
  {
    name: 'wrong clock: tombstones are purged by a clock that is ahead',
    ...trusting('replicator/devices/reclaim/tombstones.ts', 'clock.earliestUs()'),
  },
  {
    name: 'wrong clock: versions come from a clock that is behind',
    ...trusting('quorum/hybrid-clock.ts', 'clock.latestUs()'),
  },
  {
    name: 'wrong clock: objects expire by a clock that is ahead',
    only: 'objects',
    ...trusting('objects/live-rows.ts', 'clock.earliestUs()'),
  },
  {
    name: 'wrong clock: the cursor of the expirer follows a clock that is ahead',
    only: 'objects',
    ...trusting('proxy/swift/objects/expirer.ts', 'clock.earliestUs() / 1_000_000 / hourS'),
    also: [
      {
        file: 'proxy/swift/objects/expirer.ts',
        from: ' && !isInFuture(clock, hour * hourS * 1_000_000)',
        to: '',
      },
    ],
  },
  {
    name: 'wrong clock: a lock ends by a clock that is ahead',
    only: 'objects',
    ...trusting('objects/versions/version-lock.ts', 'clock.earliestUs()'),
  },
  {
    name: 'wrong clock: lifecycle rules follow a clock that is ahead',
    only: 'objects',
    ...trusting('proxy/s3/lifecycle/context.ts', 'clock.earliestUs()'),
  },
  {
    name: 'wrong clock: restore points expire by a clock that is ahead',
    only: 'volumes',
    ...trusting('block-gateway/engine/map/checkpointer.ts', 'clock.earliestUs()'),
  },
  {
    name: 'wrong clock: writes are dated by a clock that is behind',
    only: 'volumes',
    ...trusting('block-gateway/engine/writer.ts', 'const nowMs = Math.floor(clock.latestUs()'),
  },
];
