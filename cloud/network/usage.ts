/** Usage records of floating IPs, which are charged from creation to deletion. */

import type { NetworkTables } from '#core/schemas/network/migrations';
import { type ExistingResource, endUsage, type ListExistingResources, setUsage } from '#core/usage';
import type { NetworkCore } from './core.ts';
import type { FloatingIp } from './model/documents.ts';
import * as store from './model/store.ts';

export async function beginFloating(tx: store.Tx, floating: FloatingIp): Promise<void> {
  const { facts, ...address } = usedOf(floating);
  await setUsage(tx, { kind: 'floating-ip', ...address }, facts, floating.createdAtUs);
}

export const endFloating = (core: NetworkCore, tx: store.Tx, { id }: FloatingIp): Promise<void> =>
  endUsage(tx, { kind: 'floating-ip', id }, core.nowUs());

/** Backfills usage for existing floating IPs. They are few, so one page holds them all. */
export const currentFloatingUsage: ListExistingResources = async (db, afterId) =>
  afterId === ''
    ? (await store.list(db.$extendTables<NetworkTables>(), 'floatingip')).map(usedOf)
    : [];

const usedOf = (floating: FloatingIp): ExistingResource => ({
  id: floating.id,
  projectId: floating.project_id,
  facts: { network: floating.floating_network_id },
});
