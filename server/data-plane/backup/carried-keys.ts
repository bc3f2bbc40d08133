/**
 * The keys that a cloud's backup keeps with each volume. A key is deleted with its last volume, and
 * may be newer than the backup's database, so the key manager cannot be relied on at a restore.
 */

import type { Random } from '#common';
import { StoredKeys } from '#core/secret/stored-keys';
import type { Gateway } from '../../interfaces/gateway.ts';
import type { DataPlaneParts } from '../parts.ts';
import type { Storage } from '../storage.ts';

export interface CarriedKey {
  readonly id: string;
  /** In base64. */
  readonly key: string;
  /** An operator has named the key, and the key manager does not have the key. */
  readonly isFile: boolean;
}

export type KeyParts = Pick<DataPlaneParts, 'masterKeys'> &
  Pick<Storage, 'cluster'> & { readonly gateway: Gateway };

export function carriedKeys({ gateway, cluster, masterKeys }: KeyParts, random: Random) {
  const store = { tables: cluster.tables, secret: masterKeys, random };
  const files = new StoredKeys('operator-key', store);
  const secrets = new StoredKeys('volume-key', store);
  return {
    async get(id: string): Promise<CarriedKey> {
      const key = (await gateway.keys.get(id)).toString('base64');
      return { id, key, isFile: gateway.keys.hasFile(id) || (await files.find(id)) !== undefined };
    },
    /** Never replaces a key of the same name. */
    async restore({ id, key, isFile }: CarriedKey, projectId: string): Promise<void> {
      const copies = isFile ? files : secrets;
      if (!gateway.keys.hasFile(id) && (await copies.find(id)) === undefined)
        await copies.put(id, {
          key: Buffer.from(key, 'base64'),
          projectId: isFile ? '' : projectId,
        });
      if (isFile) await gateway.keys.ensure(id);
    },
  };
}
