/** Group replication actions. A group's volumes are mirrored and fail over together. */
import Type from 'typebox';
import Value from 'typebox/value';
import type { Failure } from '#common';
import { type ApiReply, closedObject } from '#core/api';
import { findRow, updateRows } from '#core/state';
import { flagOf } from '../../caller.ts';
import type { VolumeCore } from '../../core.ts';
import { volumeFailure } from '../../failures.ts';
import * as fields from '../../fields.ts';
import { findTarget, isReplicated, refuseMirror } from '../../mirrors/mirror-rules.ts';
import { isTrue } from '../../specs.ts';
import { groupStatus } from '../../status/status.ts';
import type { GroupRow } from '../../tables.ts';
import { volumesOf } from './group-changes.ts';

const failoverBody = closedObject({
  allow_attached_volume: Type.Optional(fields.flag),
  secondary_backend_id: fields.optional(fields.text),
});

/** A group shows the first of these statuses that one of its volumes has. */
const statuses = ['failover-error', 'error', 'failing-over', 'enabling', 'failed-over'];

const invalidGroup = (why: string): Failure =>
  volumeFailure('refused', { why: `Invalid Group: ${why}.` });

export async function replicationAction(
  core: VolumeCore,
  group: GroupRow,
  { name, body }: { readonly name: string; readonly body: unknown },
): Promise<ApiReply> {
  if (name === 'list_replication_targets') {
    const peers = await peersOf(core, group);
    const targets = peers.length > 0 ? peers : [await getTarget(core, group)];
    return {
      status: 202,
      isQuestion: true,
      body: { replication_targets: targets.map((backend_id) => ({ backend_id })) },
    };
  }
  if (groupStatus(group) !== 'available')
    throw invalidGroup(`group ${group.id} must be available, but is ${groupStatus(group)}`);
  if (name === 'failover_replication') await failOver(core, group, body ?? {});
  else await setReplication(core, group, name === 'enable_replication' ? 'enabled' : 'disabled');
  return { status: 202 };
}

export async function groupReplicationStatus(core: VolumeCore, group: GroupRow): Promise<string> {
  if (group.replication !== 'enabled') return 'disabled';
  const memberStates = (await volumesOf(core.db, group.id)).map(
    (volume) => volume.replication_status ?? 'enabling',
  );
  return statuses.find((status) => memberStates.includes(status)) ?? 'enabled';
}

async function setReplication(
  core: VolumeCore,
  group: GroupRow,
  replication: 'enabled' | 'disabled',
): Promise<void> {
  if (group.replication !== 'enabled') await getTarget(core, group);
  if (group.replication === replication) return;
  await core.change(async (transaction) => {
    for (const volume of await volumesOf(transaction, group.id)) refuseMirror(volume);
    await updateRows(transaction, 'volume_group', { id: group.id }, { replication });
    // The status is `enabling` until the volumes have their first common pin.
    const replication_status = replication === 'enabled' ? 'enabling' : 'disabled';
    await updateRows(transaction, 'volume', { group_id: group.id }, { replication_status });
  });
}

async function failOver(core: VolumeCore, group: GroupRow, body: unknown): Promise<void> {
  if (!Value.Check(failoverBody, body))
    throw volumeFailure('schema-invalid', {
      detail:
        'failover_replication takes allow_attached_volume (a boolean) and secondary_backend_id (a string).',
    });
  if (group.replication !== 'enabled')
    throw invalidGroup(`replication of group ${group.id} is disabled. Enable it first`);
  await (await core.mirrors()).failOver({
    groupId: group.id,
    backendId: body.secondary_backend_id || undefined,
    allowsAttached: flagOf(body.allow_attached_volume, 'allow_attached_volume'),
  });
}

/**
 * The region that the group's types specify. Fails unless all types are replicated to that region.
 */
async function getTarget(core: VolumeCore, group: GroupRow): Promise<string> {
  const groupType = await findRow(core.db, 'volume_group_type', { id: group.group_type_id });
  const specs = fields.parseMap(groupType?.specs_json ?? '{}');
  if (
    !isTrue(specs.group_replication_enabled) &&
    !isTrue(specs.consistent_group_replication_enabled)
  )
    throw invalidGroup(
      `group type ${groupType?.name} is not replicated. Set consistent_group_replication_enabled to '<is> True'`,
    );
  const targets = new Set<string | undefined>();
  for (const id of fields.parseList(group.type_ids_json)) {
    const type = await findRow(core.db, 'volume_type', { id });
    if (type === undefined || !isReplicated(type))
      throw invalidGroup(
        `volume type ${type?.name ?? id} is not replicated. Set replication_enabled to '<is> True'`,
      );
    targets.add((await findTarget(core, type))?.name);
  }
  const [target] = targets;
  if (target !== undefined && targets.size === 1) return target;
  throw invalidGroup(
    `the volume types of group ${group.id} must all be replicated to the same joined region`,
  );
}

async function peersOf({ db }: VolumeCore, group: GroupRow): Promise<string[]> {
  const rows = await db
    .selectFrom('volume_mirror')
    .innerJoin('volume', 'volume.id', 'volume_mirror.id')
    .select('peer')
    .distinct()
    .where('group_id', '=', group.id)
    .where('peer', '<>', '')
    .execute();
  return rows.map(({ peer }) => peer);
}
