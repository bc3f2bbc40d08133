/**
 * The controller's side of `pileus join`. The machine enters the record as `joining`; it votes and
 * gets data only after it has started.
 */

import { advice } from '../../advice/advice.ts';
import { mapMismatch } from '../../map-release.ts';
import { encodeRecord, type MemberEntry, processNameFor } from '../../record/cluster-record.ts';
import { removedDevices } from '../../removed-devices.ts';
import { judgeChange } from '../../status/survival.ts';
import { version } from '../../version.ts';
import type { Reconciler } from '../controller/reconciler.ts';
import type { Member } from '../member.ts';
import type { MemberCore } from '../member-core.ts';
import type { JoiningMember } from '../member-interfaces.ts';
import type { RingParts } from '../member-parts.ts';
import { placeOfNode, refuse, refuseHostOfNode } from './admit-node.ts';
import { type JoinRequest, joinAddress, unusedName } from './join-request.ts';
import type { JoinSecrets } from './peer-secret.ts';

export interface AdmissionParts {
  readonly core: MemberCore;
  readonly data: Pick<RingParts, 'deviceIds'>;
  readonly secrets: JoinSecrets;
  readonly reconciler: Pick<Reconciler, 'forecast'>;
  /** Fails if the member is running, or its data cannot be rebuilt from the others. */
  removeDead(member: MemberEntry): Promise<unknown>;
  readonly joinChecks: readonly ((applicant: JoiningMember) => Promise<void>)[];
}

/** Every member connects to every other. Larger clusters add storage nodes and compute hosts. */
const membersMax = 32;

/** Returns the record for the new member. */
export async function admit(parts: AdmissionParts, application: JoinRequest): Promise<string> {
  const { core, secrets } = parts;
  const { id, secret, host, portBase, region, zone, facts } = application;
  const address = joinAddress(application);
  secrets.check(secret, address);
  if (mapMismatch(core.membership.map, 'The machine', application.version) !== undefined)
    throw refuse(
      `Version ${application.version} is not compatible with the controller's ${version}. Install the same version`,
    );
  // A peer that applies from a member's address with another ID has lost that member's disk.
  const predecessor = core.record.value.members.find(
    (one) => one.state !== 'joining' && one.id !== id && joinAddress(one) === address,
  );
  if (predecessor !== undefined && secrets.isOfPeer(secret)) {
    await parts.removeDead(predecessor);
    core.log.warn({ member: predecessor.name }, 'removed a member that returned without its data');
  }
  const isSameMachine = (one: MemberEntry) => one.id === id || joinAddress(one) === address;
  // The entry of this machine's earlier attempt holds nothing yet, and is replaced.
  const others = core.record.value.members.filter(
    (one) => one.state !== 'joining' || !isSameMachine(one),
  );
  const rival = others.find(isSameMachine);
  if (rival !== undefined)
    throw refuse(
      `Member ${rival.name} already has the address ${address}. If this machine replaces it, ${advice('replace-member', { machine: rival.name })}`,
    );
  if (others.length >= membersMax)
    throw refuse(
      `A cluster has at most ${membersMax} members. Add this machine with \`pileus node add\``,
    );
  const { map } = core.membership;
  const place =
    application.node && (await placeOfNode(core.membership, application, application.node));
  if (place === undefined) refuseHostOfNode(map, host);
  const name = nameFor(application, [
    ...others.flatMap((one) => [one.name, one.processName]),
    ...(place === undefined ? map.nodes.map((node) => node.name) : []),
  ]);
  const member = {
    name,
    id,
    processName: processNameFor(core.record.value, { name, id }),
    host,
    portBase,
    region: place?.region ?? region,
    zone: place?.zone ?? zoneFor(core, others, zone),
    ...(zone !== undefined && { availabilityZone: zone }),
  };
  for (const check of parts.joinChecks)
    await check({ ...member, facts, version: application.version });
  const isPlaced = place !== undefined;
  if (!isPlaced && application.force !== true) await checkPlace(parts, member, application);
  secrets.use(secret, address);
  const devices = place?.devices ?? newDevices(parts, application);
  const entry: MemberEntry = { ...member, devices, state: 'joining', isPlaced };
  // The operator has formed the ring of a cloud with storage nodes, so that ring stays unchanged.
  const kept = others.map((one, at) => (isPlaced && at === 0 ? { ...one, isPlaced } : one));
  await core.commit((record) => ({ ...record, members: [...kept, entry] }));
  core.log.info({ member: name, host }, 'admitted a member');
  const { promised, committed } = core.record.state;
  return encodeRecord({ promised, committed, accepted: committed });
}

/** A new region or rack takes its share of every partition, however few machines it has. */
async function checkPlace(
  { core, reconciler }: AdmissionParts,
  member: Member,
  { deviceBytes }: JoinRequest,
): Promise<void> {
  const { value } = core.record;
  // A replacement adds to what is left, even if that is less than the ring had.
  if (value.removed.length + removedDevices(core.membership.map).length > 0) return;
  const ids = value.members.flatMap(({ devices }) => devices.map(({ id }) => id + 1));
  const unusedId = Math.max(core.membership.view.devices.length, ...ids);
  const devices = deviceBytes.map((sizeBytes, at) => ({ id: unusedId + at, sizeBytes }));
  const entry: MemberEntry = { ...member, devices, state: 'active', isPlaced: false };
  const change = await reconciler.forecast({ ...value, members: [...value.members, entry] });
  const lowers = change && judgeChange(change).lowers;
  if (lowers === undefined) return;
  throw refuse(
    `With this machine, ${lowers}. Choose another --zone or --region, or accept that with --force`,
  );
}

function newDevices({ core, data }: AdmissionParts, { id, deviceBytes }: JoinRequest) {
  // This request may be a late duplicate, and the machine may already use the IDs of the first
  // request.
  const earlier = core.record.value.members.find((one) => one.id === id)?.devices ?? [];
  const ids =
    earlier.length === deviceBytes.length
      ? earlier.map((device) => device.id)
      : data.deviceIds.allocate(core.membership.map, deviceBytes.length);
  return ids.map((device, at) => ({ id: device, sizeBytes: deviceBytes[at] ?? 0 }));
}

function nameFor({ name, isNameChosen }: JoinRequest, taken: readonly string[]): string {
  const unused = unusedName(name, (one) => taken.includes(one) || one === 'controller');
  if (unused === name || !isNameChosen) return unused;
  throw refuse(`The name ${name} is taken. Choose another with --name`);
}

/** A number is a zone of the ring. A new name, or none, gets an unused number. */
function zoneFor(core: MemberCore, others: readonly MemberEntry[], zone?: string): number {
  if (/^\d{1,4}$/.test(zone ?? '')) return Number(zone);
  const same = others.find((one) => zone !== undefined && one.availabilityZone === zone);
  const owned = new Set(others.flatMap(({ devices }) => devices.map(({ id }) => id)));
  const ofNodes = core.membership.view.devices.flatMap((one) =>
    one && !owned.has(one.id) ? one : [],
  );
  return same?.zone ?? Math.max(...[...others, ...ofNodes].map((one) => one.zone)) + 1;
}
