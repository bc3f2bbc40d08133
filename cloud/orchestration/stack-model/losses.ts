/** The data that a plan would destroy, in a stack and in the stacks nested in it. */
import { obsoleteResources } from '../plan/order.ts';
import type { ResourceRecord } from '../resource-runtime/resource-record.ts';
import { resourceTypes } from '../types/all.ts';
import type { UserDataInfo } from '../types/type.ts';
import { findStack, type StackView, viewOf } from './view.ts';

export interface DataLoss {
  /** The resource's path through nested stacks, such as `web/0/disk`. */
  readonly resource: string;
  readonly physicalId: string | null;
  readonly what: string;
  /** False if it depends on values that are known only during the update. */
  readonly isCertain: boolean;
  /** How long the data stays restorable; 0 if it does not. */
  readonly restorableSeconds: number;
}

export const lossOf = (
  { core }: StackView,
  { name, row }: ResourceRecord,
  { isRestorable }: UserDataInfo,
  what: string | undefined,
): DataLoss[] => {
  if (what === undefined) return [];
  const restorableSeconds = isRestorable === true ? core.restorableSeconds : 0;
  const { physical_id: physicalId } = row;
  return [{ resource: name, physicalId, what, isCertain: true, restorableSeconds }];
};

export const prefixedLosses = (name: string, losses: readonly DataLoss[]): DataLoss[] =>
  losses.map((one) => ({ ...one, resource: `${name}/${one.resource}` }));

export const uncertainLosses = (losses: readonly DataLoss[]): DataLoss[] =>
  losses.map((one) => ({ ...one, isCertain: false }));

export async function nestedView(view: StackView, resource: ResourceRecord) {
  if (resource.row.physical_id !== resource.id) return undefined;
  const nested = await findStack(view.core, resource.id);
  return nested?.deleted_at_us === null ? await viewOf(view.core, nested) : undefined;
}

export async function lossesOfDeletion(
  view: StackView,
  resource: ResourceRecord,
): Promise<DataLoss[]> {
  const { row, state } = resource;
  if (row.deletion_policy === 'Retain' || row.physical_id === null) return [];
  const holds = resourceTypes.get(row.stands_for)?.holds;
  if (holds === undefined) return await nestedLosses(view, resource);
  const isUnfinished = state.applied === null && row.action === 'CREATE';
  return isUnfinished
    ? []
    : lossOf(view, resource, holds, holds.what(state.applied ?? state.wanted));
}

export async function nestedLosses(view: StackView, resource: ResourceRecord): Promise<DataLoss[]> {
  const nested = await nestedView(view, resource);
  if (nested === undefined) return [];
  const losses: DataLoss[] = [];
  for (const one of nested.records) losses.push(...(await lossesOfDeletion(nested, one)));
  return prefixedLosses(resource.name, losses);
}

/** The losses if an unchanged nested stack deletes what a failed update had replaced. */
export async function cleanupLosses(
  view: StackView,
  resource: ResourceRecord,
): Promise<DataLoss[]> {
  const nested = await nestedView(view, resource);
  if (nested?.stack.has_leftovers !== 1) return [];
  const obsolete = new Set(obsoleteResources(nested.definition.resources, nested.records));
  const losses: DataLoss[] = [];
  for (const one of nested.records)
    losses.push(...(await (obsolete.has(one) ? lossesOfDeletion : cleanupLosses)(nested, one)));
  return prefixedLosses(resource.name, losses);
}

export const dataLossView = (harm: {
  readonly losses: readonly DataLoss[];
  readonly refusal: string | undefined;
}) => ({
  refusal: harm.refusal ?? null,
  loses_data: harm.losses.length > 0,
  data_loss: harm.losses.map(({ resource, physicalId, what, isCertain, restorableSeconds }) => ({
    resource,
    physical_resource_id: physicalId,
    what,
    certain: isCertain,
    restorable_seconds: restorableSeconds,
  })),
});
