/**
 * One storm, from a healthy cluster to its history.
 *
 * 1. Create buckets and volumes, and start the clients.
 * 2. Take a snapshot of each member, if rollbacks are among the faults.
 * 3. Run rounds of faults until the time is over, or the cluster fails to recover from one.
 * 4. Stop the clients, and read every key again.
 */
import { Failure, messageOf, randomHex, seededRandom, systemClock, systemRandom } from '#common';
import type { CloudInfo } from '#core/control/calls/call-results';
import { call } from '#server/operator/client';
import type { ClusterFaults } from '../../cli/testbed/cluster-faults.ts';
import type { FaultKind } from '../../cli/testbed/fault-kinds.ts';
import { ApiClients } from './api-clients.ts';
import { BlockClient } from './block-client.ts';
import { BucketClients } from './bucket-clients.ts';
import { placeBuckets } from './bucket-placement.ts';
import { ClusterWatch } from './cluster-watch.ts';
import { HistoryWriter, viaSharedAddress } from './history.ts';
import { prepareCluster } from './prepare-cluster.ts';
import { RetainedObjects } from './retained-objects.ts';
import { Rounds } from './rounds.ts';
import { Route } from './route.ts';
import { planRounds } from './schedule.ts';
import { Workload } from './workload.ts';

export interface StormPlan {
  readonly faults: ClusterFaults;
  readonly minutes: number;
  readonly seed: number;
  readonly kinds: readonly FaultKind[];
  readonly historyFile: string;
  /** Ends the faults early. The history is still completed. */
  readonly signal: AbortSignal;
  report(line: string): void;
}

const volumesMax = 5;
const volumeBytes = 16 * 1024 ** 2;
const warmUpSeconds = 5;
/** The clients reconnect, and finish the operations that the round has delayed. */
const restSeconds = 3;

export async function runStorm(plan: StormPlan): Promise<void> {
  const { faults, seed, report } = plan;
  const { cluster } = faults;
  if (cluster.members.length < 3) {
    const message =
      'Two members survive no fault of the first. Create a cluster with --members 3 or more';
    throw new Failure('invalid', 'bad-arguments', message);
  }
  const watch = new ClusterWatch(cluster);
  const host = await prepareCluster({ ...plan, watch });
  const info = await call(watch.folderOf(), 'info');
  const shared = new Route({ via: viaSharedAddress, host }, info);
  const members = cluster.members.map(
    ({ machine }) => new Route({ via: machine.name, host: machine.address }, info),
  );
  try {
    report('Creating buckets and volumes');
    const prefix = `storm-${randomHex(systemRandom, 3)}`;
    const { project } = info.admin;
    const placement = await placeBuckets(watch.folderOf(), shared, { prefix, project });
    const history = new HistoryWriter(
      plan.historyFile,
      { ...headerOf(info), seed, members: cluster.names, ...placement },
      systemClock,
    );
    const random = seededRandom(seed);
    const workload = new Workload({ clock: systemClock, random, history, info, shared, members });
    await runClients(plan, { watch, workload, prefix });
    await history.close();
  } finally {
    for (const route of [shared, ...members]) route.close();
  }
}

const headerOf = ({ only }: CloudInfo) =>
  ({
    format: 'pileus-storm-history',
    version: 1,
    startedAt: new Date().toISOString(),
    storageOnly: only === 'storage',
  }) as const;

async function runClients(
  plan: StormPlan,
  { watch, workload, prefix }: { watch: ClusterWatch; workload: Workload; prefix: string },
): Promise<void> {
  const { history, members } = workload.parts;
  const api = new ApiClients(workload);
  await api.prepare(prefix);
  const retained = new RetainedObjects(workload, api, prefix);
  await retained.prepare();
  const disks: BlockClient[] = [];
  for (const home of members.slice(0, volumesMax)) {
    const name = `${prefix}-${home.via}`;
    const request = { name, size: volumeBytes, export: true };
    const { nbd: uri = '' } = await call(watch.folderOf(), 'volume-create', request);
    disks.push(new BlockClient(workload, { name, uri, home }));
  }
  const buckets = Object.keys(history.header.buckets).map(
    (one) => new BucketClients(workload, one),
  );
  const clients = [...buckets, ...disks, retained, api];
  for (const client of clients) client.start();
  try {
    await runRounds(plan, new Rounds({ ...plan, watch, history }), disks);
  } catch (error) {
    history.violation('no-recovery', 'The faults could not go on', [messageOf(error)]);
  } finally {
    // After a failed round, a fault may remain that would make keys look lost.
    await plan.faults.heal().catch((error: unknown) => {
      history.violation('no-recovery', 'The faults could not be healed', [messageOf(error)]);
    });
    await workload.stop();
    for (const disk of disks) disk.disconnect();
  }
  plan.report(`At least ${watch.tombstonesPurged} tombstones were purged. Reading everything back`);
  await Promise.all(clients.map((client) => client.readBack()));
}

async function runRounds(plan: StormPlan, rounds: Rounds, disks: readonly BlockClient[]) {
  const { faults, seed, kinds, signal } = plan;
  const { names } = faults.cluster;
  await rounds.wait(warmUpSeconds);
  if (kinds.includes('rollback')) for (const name of names) await rounds.snapshot(name);
  const endMs = systemClock.monotonicMs() + plan.minutes * 60_000;
  for (const round of planRounds({ seed, kinds, members: names.length })) {
    for (const disk of disks) disk.callHome();
    await rounds.wait(restSeconds);
    const secondsLeft = (endMs - systemClock.monotonicMs()) / 1000;
    if (secondsLeft <= 0 || signal.aborted || !(await rounds.run(round, secondsLeft))) return;
  }
}
