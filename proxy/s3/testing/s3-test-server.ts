/** An S3 test server over an in-memory object service, with keys for two projects. */

import {
  type Clock,
  createMetrics,
  type Logger,
  type MemoryBudget,
  noObservers,
  type Random,
  seededRandom,
  silentLogger,
  systemClock,
  systemNet,
  unlimitedMemory,
} from '#common';
import type { AuditSink } from '#common/audit/audit-record';
import { type Overrides, settingsWith } from '#common/testing/settings';
import { createObjectService, type ImportHost, type ObjectService } from '#objects';
import { feedReplication } from '#replicator/feed/lazy-replication';
import {
  createMemoryCluster,
  type MemoryCluster,
} from '../../../objects/testing/memory-cluster.ts';
import type { AccessKey, Authenticator, Identity } from '../../authenticator.ts';
import type { Handler } from '../../exchange.ts';
import type { RequestRecorder } from '../../request-log/recorder.ts';
import { createS3Server, createSwiftServer, type S3Server } from '../../server.ts';
import { type ProxySettings, proxySettings } from '../../settings.ts';
import { type SwiftSettings, swiftSettings } from '../../swift/settings.ts';
import { isNodeOnly } from '../../testing/node-only.ts';
import { TrafficCounts } from '../../traffic.ts';
import type { ForeignStores } from '../replication/foreign-stores.ts';
import { type S3Settings, s3Settings } from '../settings.ts';

export interface TestKey {
  readonly accessKey: string;
  readonly secret: string;
  readonly project: string;
}

function identityOf(project: string, roles: readonly string[]): Identity {
  return {
    userId: `user-of-${project}`,
    userName: project,
    projectId: project,
    projectName: project,
    domainId: 'default',
    domainName: 'Default',
    roles,
    reseller: false,
    expiresMs: undefined,
  };
}

export const blueKey: TestKey = { accessKey: 'BLUE1KEY', secret: 'bluesecret1', project: 'blue' };
export const blueReader: TestKey = {
  accessKey: 'BLUE2KEY',
  secret: 'readsecret2',
  project: 'blue',
};
export const redKey: TestKey = { accessKey: 'RED1KEY', secret: 'redsecret3', project: 'red' };

const known = new Map<string, AccessKey>([
  [blueKey.accessKey, { secret: blueKey.secret, identity: identityOf('blue', ['member']) }],
  [blueReader.accessKey, { secret: blueReader.secret, identity: identityOf('blue', ['reader']) }],
  [redKey.accessKey, { secret: redKey.secret, identity: identityOf('red', ['member']) }],
]);

export const testAuthenticator: Authenticator = {
  authenticatePassword: async () => undefined,
  // For Swift requests: `token-PROJECT`.
  validateToken: async (token) => {
    const project = token.replace(/^token-/, '');
    return project === 'blue' || project === 'red' ? identityOf(project, ['member']) : undefined;
  },
  s3Secret: async (accessKey) => known.get(accessKey),
  findOwner: async ({ id }) =>
    id === 'blue' || id === 'red' ? { id, displayName: id } : undefined,
  isProjectOpen: async (id) => id === 'blue' || id === 'red',
  onRevoked: () => () => undefined,
};

export interface S3TestServer extends Pick<S3Server, 'listenSftp'> {
  readonly port: number;
  readonly endpoint: string;
  /** Of the Swift listener to the same objects: `…/v1/AUTH_PROJECT`. */
  readonly swift: string;
  readonly objects: ObjectService;
  readonly cluster: MemoryCluster;
  readonly traffic: TrafficCounts;
  /** Writes gathered access log lines at once. */
  flushLogs(): Promise<void>;
  close(): Promise<void>;
}

export interface S3TestServerOptions {
  readonly s3?: Overrides<S3Settings>;
  readonly swift?: Overrides<SwiftSettings>;
  readonly proxy?: Overrides<ProxySettings>;
  /** Instead of `S3TestServer.cluster`. */
  readonly store?: Pick<MemoryCluster, 'tables' | 'blobs'>;
  readonly clock?: Clock;
  readonly random?: Random;
  readonly firstSitePort?: number;
  readonly foreignStores?: ForeignStores;
  readonly importHost?: ImportHost;
  readonly log?: Logger;
  readonly memoryBudget?: MemoryBudget;
  readonly requests?: RequestRecorder;
  readonly audit?: AuditSink;
  readonly sessionKey?: () => string | undefined;
  readonly prepare?: (handler: Handler) => Promise<void>;
  /** Overrides of the test authenticator. */
  readonly authenticator?: Partial<Authenticator>;
}

export async function startS3TestServer(options: S3TestServerOptions = {}): Promise<S3TestServer> {
  const { clock = systemClock } = options;
  const random = options.random ?? seededRandom(7);
  const settings: ProxySettings = settingsWith(proxySettings, options.proxy);
  const cluster = createMemoryCluster(seededRandom(1), clock);
  const { requests, firstSitePort } = options;
  const shared = {
    clock,
    log: options.log ?? silentLogger,
    observers: noObservers,
    memoryBudget: options.memoryBudget ?? unlimitedMemory,
    random,
    requests,
  };
  const { audit, importHost } = options;
  const authenticator = { ...testAuthenticator, ...options.authenticator };
  const { tables, blobs } = options.store ?? cluster;
  const objects = createObjectService({
    tables,
    blobs,
    ...(options.store === undefined && {
      replication: feedReplication({ open: cluster.openFeed, pollMs: 10 }),
    }),
    ...(importHost && { importHost: async () => importHost }),
    settings,
    ...shared,
  });
  const traffic = new TrafficCounts();
  const server = await createS3Server({
    address: { host: '127.0.0.1', port: 0 },
    firstSitePort,
    net: systemNet,
    objects,
    traffic,
    isNodeOnly,
    audit,
    foreignStores: options.foreignStores,
    authenticator,
    settings,
    s3: settingsWith(s3Settings, options.s3),
    swift: settingsWith(swiftSettings, options.swift),
    metrics: createMetrics(),
    secret: Buffer.alloc(32, 5),
    sessionKey: () => options.sessionKey?.(),
    ...(options.prepare && { prepare: options.prepare }),
    ...shared,
  });
  const swift = await createSwiftServer({
    admission: server.admission,
    address: { host: '127.0.0.1', port: 0 },
    firstSitePort,
    net: systemNet,
    objects,
    traffic,
    authenticator,
    settings,
    audit,
    swift: settingsWith(swiftSettings, options.swift),
    notifier: server.notifier,
    metrics: createMetrics(),
    ...shared,
  });
  const { port } = server;
  return {
    port,
    swift: `http://127.0.0.1:${swift.port}/v1`,
    endpoint: `http://127.0.0.1:${port}`,
    objects,
    cluster,
    traffic,
    listenSftp: server.listenSftp,
    flushLogs: () => server.flushLogs(),
    close: async () => {
      await server.close();
      await swift.close();
      await objects.close();
    },
  };
}
