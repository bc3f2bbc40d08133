/**
 * Turns the data folder of a single machine into that of a cluster's only member. `member-id` is
 * written last, so a crash before it changes nothing.
 */
import { Failure, randomHex } from '#common';
import { type ClusterMap, encodeMap, ownDevices } from '../../cluster-map.ts';
import type { MembershipContext } from '../../context.ts';
import { formerHashesPath } from '../../folder/data-disk-markers.ts';
import type { DataFolder } from '../../folder/data-folder.ts';
import { saveMemberId } from '../../folder/member-id.ts';
import type { BaseAddress } from '../../ports.ts';
import { type MemberEntry, saveRecord } from '../../record/cluster-record.ts';
import { withEdits } from '../file-replica.ts';
import type { CheckSettings } from '../member-parts.ts';
import { measureDevices } from '../member-storage.ts';
import { saveCopyVersion } from '../member-store.ts';
import { SharedFiles } from '../shared-files.ts';
import { nameFromHost, unusedName } from './join-request.ts';

/** A member has one compute host, so the servers of a second host would be left behind. */
export function checkFirstMember(computeHosts: number): void {
  if (computeHosts === 1) return;
  const message =
    'A machine that simulates several compute hosts cannot form a cluster. Move the servers to its first host, set compute.hosts to 1 and restart';
  throw new Failure('conflict', 'hosts-played', message);
}

/** Other machines would not find what a former master key has placed. */
export function checkOneMasterKey(folder: DataFolder): void {
  if (!folder.files.existsSync(formerHashesPath(folder))) return;
  const message =
    'A machine that has run without its first master key cannot form a cluster. Make a backup with `pileus backup protect`, and restore it onto empty disks';
  throw new Failure('conflict', 'former-master-key', message);
}

export async function writeFirstMember(
  {
    folder,
    baseAddress,
    map,
    checkSettings,
    hostname,
  }: {
    folder: DataFolder;
    baseAddress: BaseAddress;
    map: ClusterMap;
    checkSettings: CheckSettings;
    hostname: string;
  },
  { random, log, name: processName }: MembershipContext,
): Promise<void> {
  const isTaken = (candidate: string) => map.nodes.some((node) => node.name === candidate);
  const name = unusedName(nameFromHost(hostname), isTaken);
  const own = ownDevices(map);
  const { zone = 1, region = 1 } = map.ring.devices[own[0] ?? -1] ?? {};
  const self: MemberEntry = {
    name,
    id: randomHex(random, 8),
    processName,
    ...baseAddress,
    zone,
    region,
    state: 'active',
    devices: await measureDevices(folder, own),
    isPlaced: false,
  };
  const empty = { members: [self], removed: [], map: encodeMap(map), files: {}, values: {} };
  const value = withEdits(
    empty,
    new SharedFiles(folder, log, checkSettings).scan({}, { isController: true }),
  );
  const promised = { term: 1, controller: name };
  const entry = { ...promised, serial: 1, voters: [name], formerVoters: [name], value };
  await saveRecord(folder, { promised, accepted: entry, committed: entry });
  await saveCopyVersion(folder, { term: 1, serial: 1, count: 0 });
  saveMemberId(folder, self.id);
}
