/** Brings a simulated cluster into the state that a storm starts from. */

import * as fs from 'node:fs';
import { join } from 'node:path';
import { parseDocument } from 'yaml';
import { Failure, ifThere, pollUntil, systemClock, systemFiles } from '#common';
import { commandName, shellWord } from '#common/system/environment';
import { writePrivate } from '#membership/folder/data-folder';
import { call } from '#server/operator/client';
import type { ClusterFaults } from '../../cli/testbed/cluster-faults.ts';
import { ensureFakeClock } from '../../cli/testbed/fake-clock.ts';
import type { FaultKind } from '../../cli/testbed/fault-kinds.ts';
import { ensurePacketTools } from '../../cli/testbed/packet-faults.ts';
import type { ClusterWatch } from './cluster-watch.ts';

export interface Preparation {
  readonly faults: ClusterFaults;
  readonly watch: ClusterWatch;
  readonly kinds: readonly FaultKind[];
  report(line: string): void;
}

/**
 * Tombstones outlive a machine's outage in a storm, but neither a long delay nor a snapshot.
 * Garbage collection needs every device, so a pass must fit between two faults.
 */
const tombstoneSettings = {
  tombstoneAgeMs: '100s',
  tombstoneSettleMs: '4s',
  reclaimEveryMs: '4s',
  reclaimRestRatio: 0,
};
const readyMsMax = 180_000;

const needsFakeClock: readonly FaultKind[] = ['clock-ahead', 'clock-behind', 'clock-at-boot'];
const needsPacketTools: readonly FaultKind[] = [
  'isolate',
  'cut',
  'cut-one-way',
  'delay',
  'delay-clients',
];

/** Returns the shared address. */
export async function prepareCluster(preparation: Preparation): Promise<string> {
  const { faults, watch, kinds, report } = preparation;
  const { cluster } = faults;
  const hasClocks = kinds.some((kind) => needsFakeClock.includes(kind));
  if (hasClocks) ensureFakeClock();
  if (kinds.some((kind) => needsPacketTools.includes(kind))) ensurePacketTools();
  await faults.heal();
  await requireRecovered(preparation);
  const hasNewSettings = await shortenTombstones(preparation);
  if (
    hasNewSettings ||
    (hasClocks && cluster.names.some((one) => faults.needsRestartForClock(one)))
  ) {
    report('Restarting the members');
    await Promise.all(cluster.names.map((name) => cluster.stop(name)));
    await faults.heal();
    await requireRecovered(preparation);
  }
  const { virtualIp } = await call(watch.folderOf(), 'address-show');
  if (virtualIp !== null) return virtualIp;
  report(`Setting the shared address ${cluster.freeAddress}`);
  await call(watch.folderOf(), 'address-set', { address: cluster.freeAddress });
  return cluster.freeAddress;
}

async function requireRecovered({ watch }: Preparation): Promise<void> {
  const missing = await watch.untilRecovered(readyMsMax);
  if (missing.length === 0) return;
  const message = `A storm needs a healthy cluster, but ${missing[0]}. See ${commandName} status --data ${shellWord(watch.folderOf().root)}`;
  throw new Failure('busy', 'storm-not-prepared', message);
}

/** Keeps the operator's own values. True if it changed the settings. */
async function shortenTombstones({ faults, report }: Preparation): Promise<boolean> {
  const files = faults.cluster.members.map(({ data }) => join(data, 'settings.yaml'));
  const read = (file: string) => ifThere(() => fs.readFileSync(file, 'utf8'));
  const [first = ''] = files;
  const settings = parseDocument(read(first) ?? '');
  const absent = Object.entries(tombstoneSettings).filter(
    ([name]) => !settings.hasIn(['replicator', name]),
  );
  if (absent.length === 0) return false;
  for (const [name, value] of absent) settings.setIn(['replicator', name], value);
  report(
    `Adding to settings.yaml: ${absent.map(([name, to]) => `replicator.${name} ${to}`).join(', ')}`,
  );
  const text = settings.toString();
  writePrivate(systemFiles, first, text);
  const polling = { clock: systemClock, everyMs: 200, limitMs: readyMsMax };
  if (await pollUntil(polling, () => files.every((file) => read(file) === text))) return true;
  const message = `The other members did not receive ${first}. Check the cluster with ${commandName} status`;
  throw new Failure('busy', 'storm-not-prepared', message);
}
