/**
 * The joining machine's side of `pileus join`. It writes a data folder that `up` can start.
 *
 * 1. The folder, the devices and the ports are checked before the token is used.
 * 2. The machine stores a random ID and applies with it. The reply is the cluster record.
 * 3. It writes the shared files, the record, the map, the device links, and last `pileus.json`.
 *
 * An interrupted join starts over, and the controller replaces the earlier attempt. In the folder
 * of a storage node, the join keeps the devices (`convert-node.ts`). A machine that brings disks of
 * the cluster takes the place of a member (`returning-folder.ts`).
 */

import { Value } from 'typebox/value';
import { Failure, ifThere, randomHex, silentLogger } from '#common';
import { applyInstallSetting } from '#common/system/environment';
import { decodeMap, loadMap, saveMap } from '#membership/cluster-map';
import { alpn } from '#membership/cluster-port';
import type { FoundDisk } from '#membership/disks/disk-identity';
import { checkNewDisks } from '#membership/disks/new-disks';
import { dataFormatVersion, findCluster } from '#membership/folder/cluster-file';
import { type DataFolder, writePrivate } from '#membership/folder/data-folder';
import { linkDevices } from '#membership/folder/link-device';
import { findMemberId, saveMemberId } from '#membership/folder/member-id';
import { deviceSizes } from '#membership/folder/mounts';
import {
  type JoinRequest,
  JoinResponse,
  nameFromHost,
} from '#membership/members/joining/join-request';
import type { ReturnRequest } from '#membership/members/joining/returning-member';
import { SharedFiles } from '#membership/members/shared-files';
import { connectTrusted } from '#membership/nodes/join';
import { type Invitation, parseToken } from '#membership/nodes/join-tokens';
import { isWildcard, portOf } from '#membership/ports';
import { decodeRecord, saveRecord } from '#membership/record/cluster-record';
import { fingerprintOf } from '#membership/tls/certificates';
import { version } from '#membership/version';
import { openGuardStore } from '#membership/witness/guard-store';
import { RpcClient } from '#wire';
import type { Machine } from '../process/machine.ts';
import { readSettings } from '../settings.ts';
import { systemMachine } from '../workers/system-machine.ts';
import { describeNode, findStorageNode, retireNode } from './convert-node.ts';
import { joinDetails } from './join-details.ts';
import { findBroughtDisks, writeReturningFolder } from './returning-folder.ts';
import { checkMachine, checkMemberPorts, makeFolder } from './start-check.ts';

export interface JoinClusterOptions {
  readonly name?: string;
  readonly host?: string;
  readonly portBase?: number;
  readonly zone?: string;
  readonly region?: number;
  readonly devices: readonly string[];
  readonly allowShared?: boolean;
  readonly force?: boolean;
  /** The caller has checked the folder and the ports, and may listen on some of the ports. */
  readonly isMachineChecked?: boolean;
}

export interface JoiningMachine extends Pick<Machine, 'clock' | 'net' | 'random' | 'hostname'> {
  details(): Promise<Record<string, string>>;
}

export async function writeMemberFolder(
  folder: DataFolder,
  token: string,
  choice: JoinClusterOptions,
  on: JoiningMachine = { ...systemMachine(), details: joinDetails },
): Promise<'joined' | 'returned'> {
  const invitation = parseToken(token);
  const node = findStorageNode(folder);
  const disks = node === undefined ? await findBroughtDisks(folder, choice.devices) : [];
  if (node === undefined && hasJoined(folder, invitation))
    return (await openGuardStore(folder)).state.hasLostVotes ? 'returned' : 'joined';
  if (disks.length > 0) return await rejoin(folder, { invitation, choice, disks }, on);
  const machine = node
    ? await describeNode(folder, node, choice)
    : await describeNewMachine(folder, choice, on);
  const nodeHost = node === undefined || isWildcard(node.host) ? undefined : node.host;
  const host = choice.host ?? nodeHost;
  const baseAddress = await chooseAddress(
    folder,
    { invitation, choice: { ...choice, ...(host && { host }) } },
    on,
  );
  if (node?.port !== portOf(baseAddress.portBase, 'storage'))
    await checkMemberPorts(baseAddress, on.net);
  applyInstallSetting(readSettings(folder).cloud);
  const application: JoinRequest = {
    ...baseAddress,
    secret: invitation.secret,
    version,
    ...machine,
    ...(choice.zone !== undefined && { zone: choice.zone }),
    region: choice.region ?? 1,
    ...(choice.force === true && { force: true }),
    facts: await on.details(),
  };
  if (node === undefined) saveMemberId(folder, application.id);
  const { only, record } = await apply(invitation, ['join', application], on);
  if (node !== undefined) {
    await retireNode(folder);
    saveMemberId(folder, application.id);
  }
  const state = decodeRecord(record, 'from the controller');
  const { files, map, members } = state.committed.value;
  const ids = members.find(({ id }) => id === application.id)?.devices.map(({ id }) => id) ?? [];
  await new SharedFiles(folder, silentLogger, readSettings).apply({}, files);
  await saveRecord(folder, state);
  // A node may have received a newer map meanwhile, and its devices must not accept older maps.
  const ownEpoch = (node && loadMap(folder)?.epoch) ?? 0;
  if (map.epoch >= ownEpoch) saveMap(folder, decodeMap(map, 'the controller'));
  if (node === undefined) linkDevices(folder, choice.devices, ids);
  const cluster = { formatVersion: dataFormatVersion, clusterId: map.clusterId, ...baseAddress };
  const file = only === 'all' ? cluster : { ...cluster, only };
  writePrivate(folder.files, folder.path('pileus.json'), `${JSON.stringify(file, null, 2)}\n`);
  return 'joined';
}

interface Joining {
  readonly invitation: Invitation;
  readonly choice: JoinClusterOptions;
}

async function chooseAddress(
  folder: DataFolder,
  { invitation, choice }: Joining,
  on: JoiningMachine,
) {
  const host = choice.host ?? (await ownAddress(invitation, on));
  if (isWildcard(host)) {
    const message = `The other members cannot connect to ${host}. Give one address of this machine, or leave --host out`;
    throw new Failure('invalid', 'bad-address', message);
  }
  const baseAddress = { host, portBase: choice.portBase ?? invitation.port - portOf(0, 'hosts') };
  if (choice.isMachineChecked !== true) await checkMachine(folder, baseAddress);
  return baseAddress;
}

async function rejoin(
  folder: DataFolder,
  { disks, ...joining }: Joining & { readonly disks: readonly FoundDisk[] },
  on: JoiningMachine,
): Promise<'returned'> {
  const { invitation, choice } = joining;
  if (findMemberId(folder) === undefined) keepOwnSettings(folder);
  const address = await chooseAddress(folder, joining, on);
  await checkMemberPorts(address, on.net);
  const request: ReturnRequest = {
    ...address,
    secret: invitation.secret,
    version,
    clusterId: disks[0]?.clusterId ?? '',
    disks: disks.map(({ id, mark }) => ({ id, mark })),
  };
  const { only, record, id = '' } = await apply(invitation, ['rejoin', request], on);
  const state = decodeRecord(record, 'from the cluster');
  const member = state.committed.value.members.find((one) => one.id === id);
  const { name = member?.name, region = member?.region, zone } = choice;
  const isSameZone = [undefined, member?.availabilityZone, String(member?.zone)].includes(zone);
  if (name !== member?.name || region !== member?.region || !isSameZone) {
    const message = `With these disks, the machine takes the place of member ${member?.name}, and keeps its name, zone and region. Leave out --name, --zone and --region`;
    throw new Failure('invalid', 'bad-arguments', message);
  }
  await writeReturningFolder(folder, { ...address, only, state, id, disks });
  return 'returned';
}

async function describeNewMachine(
  folder: DataFolder,
  { name, devices, allowShared }: JoinClusterOptions,
  on: JoiningMachine,
) {
  if (findMemberId(folder) === undefined) keepOwnSettings(folder);
  await checkNewDisks(folder, { paths: devices, allowShared });
  makeFolder(folder);
  return {
    id: findMemberId(folder) ?? randomHex(on.random, 8),
    name: name ?? nameFromHost(on.hostname),
    isNameChosen: name !== undefined,
    deviceBytes: await deviceSizes(folder.files, devices.length > 0 ? devices : [folder.root]),
  };
}

/** Settings that were prepared for this machine apply only to this machine. */
function keepOwnSettings(folder: DataFolder): void {
  readSettings(folder);
  const [shared, local] = [folder.path('settings.yaml'), folder.path('settings.local.yaml')];
  if (!folder.files.existsSync(shared) || folder.files.existsSync(local)) return;
  folder.files.renameSync(shared, local);
  process.stderr.write(`note: ${shared} is now ${local}, which overrides the cluster's settings\n`);
}

function hasJoined(folder: DataFolder, { authority }: Invitation): boolean {
  const isMember = findMemberId(folder) !== undefined;
  if (isMember && !folder.files.existsSync(folder.path('pileus.json'))) return false;
  if (findCluster(folder) === undefined) return false;
  const own = ifThere(() =>
    folder.files.readFileSync(folder.path('secrets', 'authority.pem'), 'utf8'),
  );
  if (isMember && own !== undefined && fingerprintOf(own) === authority) return true;
  const message = `${folder.root} holds a cloud of its own. Name a new or empty folder with --data`;
  throw new Failure('conflict', 'joined-already', message);
}

/** The address from which this machine reaches the cluster. */
async function ownAddress(invitation: Invitation, on: JoiningMachine): Promise<string> {
  const socket = await connectTrusted(invitation, alpn.memberJoin, on);
  const address = socket.localAddress ?? '';
  socket.destroy();
  return address;
}

async function apply(
  invitation: Invitation,
  [call, request]: readonly ['join', JoinRequest] | readonly ['rejoin', ReturnRequest],
  on: JoiningMachine,
): Promise<JoinResponse> {
  const client = new RpcClient(await connectTrusted(invitation, alpn.memberJoin, on), {
    clock: on.clock,
  });
  try {
    const welcome = await client.call(call, request);
    if (Value.Check(JoinResponse, welcome)) return welcome;
    const message = 'The cluster sent an invalid join response. Install its version of Pileus';
    throw new Failure('invalid', 'bad-welcome', message);
  } finally {
    client.close();
  }
}
