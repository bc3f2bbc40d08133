/** An identity service on a scratch folder and a random port, for tests. */

import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import {
  type Clock,
  createMetrics,
  defaultsOf,
  type Logger,
  noObservers,
  silentLogger,
  systemClock,
  systemDisk,
  systemRandom,
} from '#common';
import { type Overrides, settingsWith } from '#common/testing/settings';
import { type ApiServer, startApiServer } from '#core/api';
import { openState, type State, type StateSettings, stateSettings } from '#core/state';
import { type EngineName, postgresServer } from '../../state/testing/engines.ts';
import { ensureMigratedFile } from '../../state/testing/migrated-file.ts';
import { openInSameThread } from '../../state/testing/same-thread.ts';
import { ensureEncryptionKey } from '../at-rest-cipher.ts';
import { type AdminCredentials, ensureAdminCredentials } from '../bootstrap.ts';
import type { CoreOptions } from '../core.ts';
import { createIdentity, type Identity, type IdentityOptions } from '../identity.ts';
import { identityMigrations } from '../migrations/index.ts';
import { type IdentitySettings, identitySettings } from '../settings.ts';

export interface TestCloud {
  readonly identity: Identity;
  readonly state: State;
  readonly admin: AdminCredentials;
  readonly server: ApiServer;
  readonly folder: string;
  close(): Promise<void>;
}

export interface TestCloudOptions {
  readonly folder?: string;
  readonly settings?: Overrides<IdentitySettings>;
  readonly clock?: Clock;
  readonly log?: Logger;
  readonly port?: number;
  readonly objectUrl?: string;
  /** Defaults to SQLite in the scratch folder. */
  readonly state?: StateSettings;
  readonly notify?: NonNullable<CoreOptions['notify']>;
  readonly copy?: NonNullable<CoreOptions['copy']>;
  readonly engine?: EngineName;
  readonly signOnClients?: IdentityOptions['signOnClients'];
}

/** A cheap hash; `passwords.test.ts` covers the cost. */
const cheap = { passwordCostLog2: 10 };

export async function startTestCloud(options: TestCloudOptions = {}): Promise<TestCloud> {
  const folder = options.folder ?? (await mkdtemp(join(tmpdir(), 'pileus-identity-')));
  const clock = options.clock ?? systemClock;
  const log = options.log ?? silentLogger;
  const random = systemRandom;
  const path = join(folder, 'state.sqlite');
  const settings =
    options.engine === 'postgres'
      ? settingsWith(stateSettings, { url: postgresServer().database() })
      : (options.state ?? defaultsOf(stateSettings));
  if (settings.url === '') await ensureMigratedFile(path, [identityMigrations]);
  const state = await openState({
    openSqlite: openInSameThread,
    path,
    settings,
    migrations: [identityMigrations],
    disk: systemDisk,
    clock,
    log,
  });
  const admin = await ensureAdminCredentials(systemDisk, join(folder, 'admin.json'), random);
  const identity = await createIdentity({
    state,
    ...(options.notify === undefined ? {} : { notify: options.notify }),
    ...(options.copy === undefined ? {} : { copy: options.copy }),
    signOnClients: options.signOnClients,
    sealingKey: await ensureEncryptionKey(systemDisk, join(folder, 'sealing.key'), random),
    settings: settingsWith(identitySettings, { ...cheap, ...options.settings }),
    clock,
    random,
    log,
    observers: noObservers,
  });
  const server = await startApiServer({
    services: { '': identity.service, '/identity': identity.service },
    host: '127.0.0.1',
    port: options.port ?? 0,
    clock: systemClock,
    random,
    log,
    metrics: createMetrics(),
  });
  await identity.bootstrap(admin, [
    { type: 'identity', name: 'keystone', url: `${server.url}/v3` },
    {
      type: 'object-store',
      name: 'swift',
      url: options.objectUrl ?? 'http://127.0.0.1:1/v1/AUTH_%(project_id)s',
    },
  ]);
  await identity.hashFirstPassword(admin.password);
  return {
    identity,
    state,
    admin,
    server,
    folder,
    close: async () => {
      await server.close();
      await identity.close();
      await state.close();
      if (options.folder === undefined) await rm(folder, { recursive: true, force: true });
    },
  };
}
