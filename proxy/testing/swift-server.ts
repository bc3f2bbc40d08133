/** A Swift test server over an in-memory cluster, with two projects. */

import {
  createMetrics,
  noObservers,
  seededRandom,
  silentLogger,
  systemClock,
  unlimitedMemory,
} from '#common';
import { type Overrides, settingsWith } from '#common/testing/settings';
import { createObjectService, type ObjectService } from '#objects';
import { feedReplication } from '#replicator/feed/lazy-replication';
import { createMemoryCluster, type MemoryCluster } from '../../objects/testing/memory-cluster.ts';
import type { Authenticator, Identity } from '../authenticator.ts';
import { createSwiftServer } from '../server.ts';
import { type ProxySettings, proxySettings } from '../settings.ts';
import { type SwiftSettings, swiftSettings } from '../swift/index.ts';
import { isNodeOnly } from './node-only.ts';

export interface TestUser {
  readonly project: string;
  readonly name: string;
  readonly key: string;
  readonly roles: readonly string[];
  readonly reseller?: boolean;
  /** The domain of the project and user; the default domain if absent. */
  readonly domain?: string;
}

export const testUsers: readonly TestUser[] = [
  { project: 'demo', name: 'alice', key: 'alice-key', roles: ['member'] },
  { project: 'demo', name: 'ron', key: 'ron-key', roles: ['reader'] },
  { project: 'other', name: 'bob', key: 'bob-key', roles: ['member'] },
  { project: 'other', name: 'nora', key: 'nora-key', roles: ['nobody'] },
  { project: 'far', name: 'fay', key: 'fay-key', roles: ['member'], domain: 'abroad' },
  { project: 'service', name: 'glance', key: 'glance-key', roles: ['service'] },
  { project: 'admin', name: 'root', key: 'root-key', roles: ['admin'], reseller: true },
];

function identityOf(user: TestUser): Identity {
  return {
    userId: `id-${user.name}`,
    userName: user.name,
    projectId: `id-${user.project}`,
    projectName: user.project,
    domainId: user.domain ?? 'default',
    domainName: user.domain ?? 'Default',
    userDomainId: user.domain ?? 'default',
    roles: user.roles,
    reseller: user.reseller === true,
    expiresMs: undefined,
  };
}

function createTestAuthenticator(): Authenticator {
  return {
    authenticatePassword: async (projectUser, key) => {
      const user = testUsers.find(({ project, name }) => `${project}:${name}` === projectUser);
      if (user === undefined || user.key !== key) return undefined;
      return { token: `token-${user.name}`, identity: identityOf(user) };
    },
    validateToken: async (token) => {
      const user = testUsers.find(({ name }) => `token-${name}` === token);
      return user === undefined ? undefined : identityOf(user);
    },
    s3Secret: async () => undefined,
    findOwner: async ({ id }) => {
      const user = testUsers.find(({ project }) => `id-${project}` === id);
      return user && { id, displayName: user.project, domainId: user.domain ?? 'default' };
    },
    isProjectOpen: async (id) => testUsers.some(({ project }) => `id-${project}` === id),
    onRevoked: () => () => undefined,
  };
}

export interface TestSwiftServer {
  readonly origin: string;
  readonly port: number;
  readonly cluster: MemoryCluster;
  readonly objects: ObjectService;
  close(): Promise<void>;
}

export async function startSwiftServer(
  changes: Overrides<ProxySettings> = {},
  swift: Overrides<SwiftSettings> = {},
  clock = systemClock,
): Promise<TestSwiftServer> {
  const settings = settingsWith(proxySettings, changes);
  const cluster = createMemoryCluster(seededRandom(7), clock);
  const shared = {
    clock,
    random: seededRandom(8),
    log: silentLogger,
    observers: noObservers,
    memoryBudget: unlimitedMemory,
    settings,
  };
  const objects = createObjectService({
    tables: cluster.tables,
    blobs: cluster.blobs,
    replication: feedReplication({ open: cluster.openFeed, pollMs: 10 }),
    ...shared,
  });
  const server = await createSwiftServer({
    ...shared,
    address: { host: '127.0.0.1', port: 0 },
    // The server copies the operations, so a spy on `head` needs this indirection.
    objects: {
      ...objects,
      objects: { ...objects.objects, head: (...ref) => objects.objects.head(...ref) },
    },
    isNodeOnly,
    authenticator: createTestAuthenticator(),
    swift: settingsWith(swiftSettings, swift),
    metrics: createMetrics(),
  });
  const { port } = server;
  return {
    origin: `http://127.0.0.1:${port}`,
    port,
    cluster,
    objects,
    close: async () => {
      await server.close();
      await objects.close();
    },
  };
}
