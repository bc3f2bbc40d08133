/** The calls behind `node list` and `node remove`, extended to members. */

import { Failure, pollUntil } from '#common';
import { advice } from '../../advice/advice.ts';
import type { MembershipHandlers, MembershipResult, NodeListEntry } from '../../call-table.ts';
import { surveyForRemoval } from '../../disks/loss-recovery.ts';
import { deviceName } from '../../folder/device-name.ts';
import { addressOf } from '../../ports.ts';
import { type MemberEntry, withMember, withoutMembers } from '../../record/cluster-record.ts';
import { findMaintenance } from '../../record/planned-work.ts';
import { withRemovalMark } from '../../record/removal-marks.ts';
import { findSpaceObstacle } from '../../status/drain-obstacles.ts';
import {
  findRemovalRisk,
  namesOfAway,
  recoveryRemedy,
  withoutMachines,
} from '../../status/loss-verdict.ts';
import { checkAccepted, judgeChange } from '../../status/survival.ts';
import { version } from '../../version.ts';
import { stateIn } from '../liveness/verdict.ts';
import type { MemberCore } from '../member-core.ts';
import type { RingParts } from '../member-parts.ts';
import type { Reconciler } from './reconciler.ts';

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
      return reconciler.lock.within(() => removeMember(parts, member, args));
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
  const last =
    peer === undefined ? { version, epoch: membership.map.epoch } : mesh.lastHeartbeat(name);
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

interface RemovalOptions {
  readonly mayDrain?: boolean;
  readonly force?: boolean;
  readonly keepSecrets?: boolean;
}

/** The members notice at different moments that a member was powered off. */
const verdictMs = 8_000;

/**
 * A live member is drained first. A dead member loses its vote and its name at once, and its
 * replicas are rebuilt on the others.
 */
export async function removeMember(
  { core, data, reconciler }: MemberCallsParts,
  member: MemberEntry,
  { mayDrain = true, force = false, keepSecrets = false }: RemovalOptions,
): Promise<MembershipResult<'node-remove'>> {
  const { name, id, state } = member;
  const refuse = (why: string) => new Failure('conflict', 'node-needed', `Member ${name} ${why}`);
  const running = () => refuse(`is still running at ${member.host}, and cannot be replaced`);
  if (name === core.mesh.self.name) {
    if (!mayDrain) throw running();
    const other = core.mesh.list().find((one) => one.name !== name)?.name;
    if (other === undefined) throw refuse('is the only member');
    throw refuse(
      `is the controller. Remedy: ${advice('remove-controller', { machine: force ? `${name} --force` : name, other })}`,
    );
  }
  const isDown = () => state === 'joining' || stateIn(core.mesh.verdict(), name) === 'down';
  const polling = { clock: core.clock, everyMs: 250, limitMs: verdictMs };
  await pollUntil(polling, () => isDown() || core.mesh.isReachable(name));
  const isDrained = !isDown();
  if (isDrained && !mayDrain) throw running();
  if (isDrained && !core.mesh.isReachable(name))
    throw refuse(
      'is running, but the controller cannot reach it to drain it. Repair the links that `pileus status` names, or power it off first',
    );
  const rest = withoutMembers(core.record.value, [name]);
  const { ring } = core.membership.map;
  const change = state === 'joining' ? undefined : await reconciler.forecast(rest);
  const shortage = isDrained ? change && findSpaceObstacle({ ...change, before: ring }) : undefined;
  if (shortage !== undefined)
    throw refuse(`cannot be drained: ${shortage}. Join its replacement first`);
  if (isDrained && change === undefined)
    throw refuse('holds data for which the others have no devices. Join its replacement first');
  const replicas = change?.after.replicaCount ?? ring.replicaCount;
  const isLowered = replicas < ring.replicaCount;
  if (isDrained && isLowered && !force)
    throw refuse(
      `leaves devices for only ${replicas} replicas. Add a device, or accept that with --force`,
    );
  const lowers = change && judgeChange(change).lowers;
  // What a dead member provided is lost already.
  checkAccepted(lowers, force || !isDrained);
  if (!isDrained && state !== 'joining') {
    const { membership } = core;
    const surveyed = await surveyForRemoval({
      membership,
      replicator: data.replicator,
      policies: [],
    });
    const damage = withoutMachines(surveyed, membership.map, [name]);
    const risk = findRemovalRisk(membership.view, damage);
    if (risk !== undefined)
      throw refuse(
        `is down, and ${risk} without it. Remedy: ${recoveryRemedy(namesOfAway(membership.map, damage))}`,
      );
  }
  if (state !== 'joining') await reconciler.checkRemoval(member);
  await core.commit((known) => {
    const record = withRemovalMark(known, id, !keepSecrets);
    return isDrained
      ? withMember(record, id, { state: 'leaving' })
      : withoutMembers(record, [name]);
  });
  await reconciler.updateMap(core.closing.signal);
  return {
    draining: isDrained,
    replacesSecrets: !keepSecrets,
    ...(isLowered && { replicas }),
    ...(lowers && { lowers }),
  };
}
