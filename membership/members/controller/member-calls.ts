/** The calls behind `node list` and `node remove`, extended to members. */

import { Failure } from '#common';
import type { MembershipHandlers, MembershipResult, NodeListEntry } from '../../call-table.ts';
import { deviceName } from '../../folder/device-name.ts';
import { addressOf } from '../../ports.ts';
import { type MemberEntry, withMember, withoutMembers } from '../../record/cluster-record.ts';
import { findMaintenance } from '../../record/planned-work.ts';
import { findUnhealthy } from '../../ring/unhealthy-devices.ts';
import { version } from '../../version.ts';
import type { MemberCore } from '../member-core.ts';
import type { RingParts } from '../member-parts.ts';
import type { Reconciler } from './reconciler.ts';
import { findRemovalRisk } from './removal-risk.ts';
import { findSpaceShortage } from './space-shortage.ts';

export interface MemberCallsParts {
  readonly core: MemberCore;
  readonly reconciler: Reconciler;
  readonly data: RingParts;
}

/** `ofNodes` handles storage nodes. */
export function memberCalls(
  ofNodes: Partial<MembershipHandlers<'node-'>>,
  parts: MemberCallsParts,
): MembershipHandlers<'node-list' | 'node-remove'> {
  const { core, reconciler } = parts;
  const { 'node-list': listNodes, 'node-remove': removeNode } = ofNodes;
  const find = (name: string) => core.record.value.members.find((one) => one.name === name);
  return {
    'node-remove': async (args, report) => {
      const member = find(args.name);
      if (member === undefined) return (await removeNode?.(args, report)) ?? {};
      return reconciler.turns.within(() => removeMember(parts, member));
    },
    'node-list': async (...call) =>
      [
        ...core.record.value.members.map((member) => lineOf(core, member)),
        ...((await listNodes?.(...call)) ?? []).filter(({ name }) => find(name) === undefined),
      ].map((line) => withMaintenance(core, line)),
  };
}

function withMaintenance({ record }: MemberCore, line: NodeListEntry): NodeListEntry {
  const entry = findMaintenance({ get: (key) => record.value.values[key] });
  return entry?.machine === line.name ? { ...line, maintenance: entry.state } : line;
}

function lineOf(
  { mesh, membership, record, startedUs }: MemberCore,
  member: MemberEntry,
): NodeListEntry {
  const { name, state, devices } = member;
  const peer = mesh.others.get(name);
  const last = peer === undefined ? { version, epoch: membership.map.epoch } : peer.last;
  const sinceMs = (peer?.sinceUs ?? startedUs) / 1000;
  return {
    name,
    ...addressOf(member, 'storage'),
    devices: devices.map(({ id }) => deviceName(id)),
    joined: last !== undefined,
    since: last === undefined ? null : new Date(sinceMs).toISOString(),
    version: last?.version ?? null,
    epoch: last?.epoch ?? null,
    refused: null,
    member: name === record.state.committed.controller ? 'controller' : state,
  };
}

/**
 * A live member is drained first. A dead one loses its vote and its name at once, and its replicas
 * are rebuilt on the others.
 */
async function removeMember(
  { core, data, reconciler }: MemberCallsParts,
  member: MemberEntry,
): Promise<MembershipResult<'node-remove'>> {
  const { name, id, state } = member;
  const refuse = (why: string) => new Failure('conflict', 'node-needed', `Member ${name} ${why}`);
  if (name === core.mesh.self.name)
    throw refuse('is the controller. Run `pileus failover switchover` first');
  const isDrained = state !== 'joining' && core.mesh.isReachable(name);
  const rest = withoutMembers(core.record.value, [name]);
  const target = state === 'joining' ? undefined : reconciler.plan(rest);
  const shortage = isDrained
    ? target && (await findSpaceShortage(core.membership, target))
    : undefined;
  if (shortage !== undefined)
    throw refuse(`cannot be drained: ${shortage}. Join its replacement first`);
  if (isDrained && target === undefined)
    throw refuse('holds data for which the others have no devices. Join its replacement first');
  const { ring } = core.membership.map;
  const replicas = target?.replicaCount ?? ring.replicaCount;
  const isLowered = replicas < ring.replicaCount;
  if (isDrained && isLowered)
    throw refuse(
      `leaves devices for only ${replicas} replicas. Add a device, or accept that with \`pileus ring apply --replicas ${replicas} --wait\``,
    );
  if (!isDrained && state !== 'joining') {
    const { refilling, fragments } = data.replicator.status();
    const risk = findRemovalRisk(ring, {
      lost: new Set(rest.removed.flatMap(({ devices }) => devices.map((device) => device.id))),
      unusable: [...refilling, ...(await findUnhealthy(core.membership.devices)).keys()],
      codes: fragments.codes,
    });
    if (risk !== undefined)
      throw refuse(
        `is down, and ${risk} without it. Bring back the machines and disks that \`pileus status\` lists; if several members are lost for good, run \`pileus recover --accept-loss\``,
      );
  }
  if (state !== 'joining') await reconciler.checkRemoval(member);
  await core.commit((record) =>
    isDrained ? withMember(record, id, { state: 'leaving' }) : withoutMembers(record, [name]),
  );
  await reconciler.updateMap(core.closing.signal);
  return { draining: isDrained, ...(isLowered && { replicas }) };
}
