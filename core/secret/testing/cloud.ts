/** The key manager on a scratch database, with data keys in memory. */

import { type BackgroundWork, defaultsOf, noObservers, systemRandom } from '#common';
import type { AnyTransaction } from '#core/state';
import { type Call, startServiceCloud, testUserOf } from '../../api/testing/service-cloud.ts';
import type { EngineName } from '../../state/testing/engines.ts';
import type { SecretCaller } from '../caller.ts';
import type { KeyCopies, KeyCopy, KeyUsers } from '../core.ts';
import type { DataKeys } from '../encryption.ts';
import type { KeysForVolumes } from '../for-volumes.ts';
import { secretMigrations } from '../migrations/index.ts';
import { createSecrets } from '../secrets.ts';
import { secretSettings } from '../settings.ts';
import type { SecretTables } from '../tables.ts';

export { projects, type ServiceResponse } from '../../api/testing/service-cloud.ts';

export interface SecretCloud {
  readonly forVolumes: KeysForVolumes;
  readonly copying: BackgroundWork;
  /** Runs a transaction like that of another module, which changes keys and its own rows. */
  change(work: (transaction: AnyTransaction) => Promise<void>): Promise<void>;
  rows(): Promise<readonly SecretTables['secret'][]>;
  /** `system` is an administrator without a project. The path is relative to `/v1`. */
  readonly call: Call;
  settled(): Promise<void>;
  close(): Promise<void>;
}

export async function startSecretCloud(
  engine: EngineName = 'sqlite',
  keyCopies = memoryCopies(),
  keyUsers?: KeyUsers,
): Promise<SecretCloud> {
  const {
    state,
    service: made,
    call,
    settled,
    close,
  } = await startServiceCloud({
    engine,
    migrations: [secretMigrations],
    start: async (parts) => {
      const { service, forVolumes, copying } = await createSecrets({
        ...parts,
        dataKeys: memoryKeys(),
        keyCopies,
        keyUsers,
        settings: defaultsOf(secretSettings),
        authenticate: async (token) => callerOf(token),
        observers: noObservers,
      });
      return { forVolumes, copying, services: { '': service } };
    },
  });
  return {
    forVolumes: made.forVolumes,
    copying: made.copying,
    settled,
    close,
    change: (work) => state.transaction(work),
    rows: () => state.db.$extendTables<SecretTables>().selectFrom('secret').selectAll().execute(),
    call: (token, method, path, body, headers) =>
      call(token, method, `/v1${path}`, body, {
        'OpenStack-API-Version': 'key-manager 1.1',
        Accept: 'application/json',
        ...headers,
      }),
  };
}

export function memoryCopies(copies = new Map<string, KeyCopy>()): KeyCopies {
  return {
    find: async (id) => copies.get(id),
    put: async (id, copy) => void copies.set(id, copy),
    delete: async (id) => void copies.delete(id),
  };
}

export function memoryKeys(): DataKeys {
  const keys = new Map<string, Buffer>();
  return {
    makeKey: async () => {
      const key = systemRandom.bytes(32);
      const wrapped = `1.${keys.size}`;
      keys.set(wrapped, key);
      return { key, sealed: wrapped };
    },
    openKey: async (_, wrapped) => keys.get(wrapped) ?? Buffer.alloc(32),
  };
}

function callerOf(token: string): SecretCaller | undefined {
  if (token !== 'system') return testUserOf(token);
  const credentials = {
    roles: ['admin', 'reader'],
    user_id: 'user-system',
    system_scope: 'all',
  };
  return { userId: 'user-system', projectId: undefined, isAdmin: true, credentials };
}
