/** Quotas of servers, key pairs and server groups, with Nova's error messages. */
import { type Facts, isFailure } from '#common';
import type { ComputeCore, Tx } from './core.ts';
import { computeFailure } from './failures.ts';
import { resourceOf } from './quota-declarations.ts';
import type { GroupRow } from './tables.ts';

/** Sets the amounts that `holder` counts against the quota. Fails if they exceed it. */
export async function holdQuota(
  core: ComputeCore,
  transaction: Tx,
  who: { readonly scope: string; readonly holder: string },
  amounts: Readonly<Record<string, number>>,
): Promise<void> {
  const named = Object.fromEntries(
    Object.entries(amounts).map(([name, amount]) => [resourceOf(name), amount]),
  );
  await withNovaMessage(core.quotas.reserve(transaction, who, named));
}

export const restoreQuota = (core: ComputeCore, transaction: Tx, holder: string): Promise<void> =>
  withNovaMessage(core.quotas.reinstate(transaction, holder));

async function withNovaMessage(reserving: Promise<void>): Promise<void> {
  try {
    await reserving;
  } catch (error) {
    if (isFailure(error) && error.code === 'over-quota')
      throw computeFailure('over-quota', { why: sentenceOf(error.facts) }, error);
    throw error;
  }
}

export async function checkMetadataQuota(
  core: ComputeCore,
  projectId: string,
  metadata: Readonly<Record<string, unknown>>,
  transaction?: Tx,
): Promise<void> {
  const limits = await core.quotas.limits(projectId, 'compute', transaction);
  const most = limits[resourceOf('metadata_items')] ?? -1;
  if (most >= 0 && Object.keys(metadata).length > most)
    throw computeFailure('forbidden', { why: `Maximum number of metadata items exceeds ${most}` });
}

/** Call this before a server joins the group. Retired servers have no host, and do not count. */
export async function checkGroupQuota(
  core: ComputeCore,
  transaction: Tx,
  group: GroupRow,
): Promise<void> {
  const limits = await core.quotas.limits(group.project_id, 'compute', transaction);
  const most = limits[resourceOf('server_group_members')] ?? -1;
  if (most < 0) return;
  const members = await transaction
    .selectFrom('compute_server')
    .select('id')
    .where('group_id', '=', group.id)
    .where('deleted_at_us', 'is', null)
    .where('retired_until_us', 'is', null)
    .limit(most)
    .execute();
  if (members.length >= most)
    throw computeFailure('over-quota', { why: 'Quota exceeded, too many servers in group' });
}

function sentenceOf(facts: Facts): string {
  const name = String(facts.resource).replace(/^\w+\./, '');
  if (name === 'key_pairs') return 'Quota exceeded, too many key pairs.';
  if (name === 'server_groups') return 'Quota exceeded, too many server groups.';
  return `Quota exceeded for ${name}: Requested ${facts.requested}, but already used ${facts.used} of ${facts.limit} ${name}`;
}
