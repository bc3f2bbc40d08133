/** Paths, quotas, usage records and reference checks shared by the VPN resources. */

import { isFailure } from '#common';
import { endUsage, setUsage } from '#core/usage';
import type { Actor } from '../../caller.ts';
import type { Db, NetworkCore, Tx } from '../../core.ts';
import { fail, type NetworkCode } from '../../failures.ts';
import { type Attributes, type Input, standardFields } from '../../model/attributes.ts';
import { insertCounted } from '../../model/counted.ts';
import type { Document } from '../../model/document.ts';
import type { Kind, Kinds } from '../../model/documents.ts';
import { notFound } from '../../model/not-found.ts';
import { name } from '../../model/readers.ts';
import { standardNames } from '../../model/resource.ts';
import { visibleNetwork } from '../subnets.ts';
import type { Cipher, SiteConnection, VpnKinds } from './documents.ts';

const { tags: _, ...untagged } = standardFields(name);
export const commonAttributes: Attributes = untagged;

export const vpnResource = <K extends keyof VpnKinds>(kind: K, path: string) => ({
  ...standardNames(kind, `/v2.0/vpn/${path}`),
  indexed: {},
});

const usageTypes: Partial<Record<Kind, string>> = {
  vpnservice: 'service',
  ipsec_site_connection: 'site-connection',
  remote_user: 'remote-user',
};

export async function insert<K extends keyof VpnKinds>(
  core: NetworkCore,
  tx: Tx,
  kind: K,
  values: Input,
): Promise<Kinds[K]> {
  const document = await insertCounted(core, tx, kind, values);
  const { id, project_id: projectId, createdAtUs } = document;
  const type = usageTypes[kind];
  if (type !== undefined) await setUsage(tx, { kind: 'vpn', id, projectId }, { type }, createdAtUs);
  return document;
}

export async function removeCharged(core: NetworkCore, tx: Tx, document: Document): Promise<void> {
  await endUsage(tx, { kind: 'vpn', id: document.id }, core.nowUs());
  await core.remove(tx, document);
}

export async function getOwn<K extends Kind>(
  core: NetworkCore,
  tx: Tx,
  [kind, id]: readonly [K, unknown],
  actor: Actor,
): Promise<Kinds[K]> {
  const document = await core.get(tx, kind, String(id));
  if (!actor.isAdmin && document.project_id !== actor.projectId) throw notFound(kind, document.id);
  return document;
}

export async function checkSubnets(
  core: NetworkCore,
  tx: Tx,
  ids: unknown,
  actor: Actor,
): Promise<void> {
  for (const id of [ids ?? []].flat().map(String)) {
    const subnet = await core.get(tx, 'subnet', id);
    await visibleNetwork(core, tx, subnet.network_id, actor).catch((error: unknown) => {
      throw isFailure(error, 'missing') ? notFound('subnet', id) : error;
    });
  }
}

export const connectionsUsing = (
  core: NetworkCore,
  db: Db,
  id: string,
): Promise<SiteConnection[]> => core.list(db, 'ipsec_site_connection', { by: { uses: id } });

export async function refuseUsed(
  core: NetworkCore,
  tx: Tx,
  id: string,
  [code, what]: readonly [NetworkCode, string],
): Promise<void> {
  const [user] = await connectionsUsing(core, tx, id);
  if (user !== undefined)
    throw fail(
      code,
      `${what} ${id} is in use by IPsec site connection ${user.id}. Delete the connection first.`,
    );
}

export function cipherOf({ cipher }: NetworkCore): Cipher {
  if (cipher !== undefined) return cipher;
  throw fail('service-unavailable', 'VPN keys cannot be stored, because there is no master key.');
}
