/** The Swift and S3 listeners. */

import type {
  Address,
  Clock,
  Logger,
  MemoryBudget,
  Metrics,
  Net,
  Random,
  ServerTls,
  ThreadCalls,
  TrustedProxies,
  WorkObservers,
} from '#common';
import type { AuditSink } from '#common/audit/audit-record';
import type { MasterSecret } from '#common/crypto/master-keys';
import type { OutgoingGate } from '#common/outgoing-gate';
import type { ConnectionBalance } from '#common/threads/connection-balance';
import { type ObjectService, withQuotas } from '#objects';
import { s3AccessRules } from './access/caller.ts';
import { type Admission, createAdmission } from './admission/admission.ts';
import { cacheAuthenticator } from './auth-cache.ts';
import type { Authenticator } from './authenticator.ts';
import type { Ended, Handler, Reply } from './exchange.ts';
import { type ListeningServer, listenHttp } from './http-server.ts';
import { createPipeline } from './pipeline.ts';
import { noteEnded } from './request-log/note-ended.ts';
import type { RequestRecorder } from './request-log/recorder.ts';
import {
  AccessLog,
  Accounts,
  createNotifier,
  createS3Handler,
  createS3Refusal,
  type Notifier,
  openTargets,
  type S3Settings,
  startS3Work,
  withNotifications,
} from './s3/index.ts';
import type { ForeignStores } from './s3/replication/foreign-stores.ts';
import type { KeySources } from './s3/sigv4/find-key.ts';
import type { ProxySettings } from './settings.ts';
import type { SftpServer } from './sftp/listener.ts';
import { SiteOrigins } from './sites/site-origins.ts';
import { withDeletionNotes } from './swift/containers/synced-writes.ts';
import { createSwiftHandler, type SwiftSettings, startSwiftJobs } from './swift/index.ts';
import { counted, type TrafficCounts } from './traffic.ts';

export interface ObjectListenerOptions {
  readonly address: Address;
  /** If absent, websites have only host names. */
  readonly firstSitePort?: number | undefined;
  readonly objects: ObjectService;
  readonly authenticator: Authenticator;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
  readonly observers: WorkObservers;
  readonly memoryBudget: MemoryBudget;
  /** How long this thread's event loop has been busy. Without it, the thread is never idle. */
  readonly busyMs?: () => number;
  readonly requests?: RequestRecorder | undefined;
  readonly metrics: Metrics;
  readonly settings: ProxySettings;
  /** Called for each account with a write or a deletion. */
  readonly stored?: (account: string) => void;
  readonly traffic?: TrafficCounts;
  /** Takes the records of changes of access and configuration. */
  readonly audit?: AuditSink | undefined;
  readonly tls?: ServerTls;
  readonly proxies?: TrustedProxies | undefined;
  readonly net?: Net | undefined;
  readonly workers?: ListenerWorkers | undefined;
  readonly isNodeOnly?: boolean;
  /** The admission of the worker's other listener, so that a tenant has one queue for both APIs. */
  readonly admission?: Admission;
}

/** Shared state of the workers on one address. Only the main thread does background work. */
export interface ListenerWorkers {
  readonly balance: ConnectionBalance;
  readonly threads: ThreadCalls;
}

const isMainThread = ({ workers }: ObjectListenerOptions): boolean =>
  (workers?.threads.self ?? 0) === 0;

export interface S3ListenerOptions extends ObjectListenerOptions {
  readonly s3: S3Settings;
  readonly outgoing?: OutgoingGate;
  /** False while a machine may run a release that knows no stored targets. */
  readonly allReadStoredTargets?: (() => boolean) | undefined;
  readonly foreignStores?: ForeignStores | undefined;
  /** Both APIs follow the same symlinks and container ACLs. */
  readonly swift: SwiftSettings;
  /** While true, another API node applies lifecycle rules and writes inventories. */
  readonly isPaused?: () => boolean;
  /** The program's version, for `mc admin info`. */
  readonly version?: string;
  /** The cluster secret, which encrypts session tokens and IAM keys. IAM and STS require it. */
  readonly secret?: MasterSecret;
  /** Added to `secret` for session tokens. A new value ends all sessions. */
  readonly sessionKey?: () => string | undefined;
  /** The process's counter of changes to IAM, which empties the caches of all workers. */
  readonly iamChanges?: Int32Array;
  /** Gets the handler before the port opens, which waits for this call. */
  readonly prepare?: (handler: Handler) => Promise<void>;
}

export interface SwiftListenerOptions extends ObjectListenerOptions {
  readonly swift: SwiftSettings;
  /** The notifier of the S3 listener, which must close after this listener. */
  readonly notifier?: Notifier;
  /** While true, another API node deletes expired objects and deleted accounts. */
  readonly isPaused?: () => boolean;
}

export async function createSwiftServer(options: SwiftListenerOptions): Promise<ListeningServer> {
  const refuse = async (status: number, reason: string): Promise<Reply> => ({
    status,
    headers: { 'Content-Type': 'text/plain' },
    body: reason,
  });
  const { notifier } = options;
  const limited = withQuotas(options.objects);
  const objects = notifier === undefined ? limited : withNotifications(limited, notifier);
  const listener = await openListener(options, {
    name: 'swift',
    refuse,
    create: (authenticator, sites) =>
      createSwiftHandler({
        ...options,
        objects,
        authenticator,
        sites,
        threads: options.workers?.threads,
      }),
  });
  const work = isMainThread(options) ? startSwiftJobs(options, options.random) : undefined;
  return {
    ...listener,
    close: async () => {
      await work?.close();
      await listener.close();
    },
  };
}

export interface S3Server extends ListeningServer {
  readonly admission: Admission;
  readonly notifier: Notifier;
  /** Writes the access log lines gathered so far; otherwise a minute may pass. */
  flushLogs(): Promise<void>;
  /** Serves the same buckets over SFTP. Close the result before this server. */
  listenSftp(net: Net, address: Address, hostKey: () => string): Promise<SftpServer>;
}

/** Also starts lifecycle rules, inventories, notifications and access logs. */
export async function createS3Server(input: S3ListenerOptions): Promise<S3Server> {
  const options = { ...input, objects: withQuotas(withDeletionNotes(input)) };
  const { s3: settings, objects, clock, log, random } = options;
  const { targets, targetAdmin } = openTargets({ ...options, settings });
  const notifier = createNotifier({
    ...options,
    settings,
    targets,
    isMainThread: isMainThread(options),
  });
  const accessLog = new AccessLog({ objects, clock, log, random, region: settings.region });
  const { symlinkHopsMax } = input.swift;
  const accessRules = s3AccessRules(input.swift);
  const s3 = {
    ...options,
    settings,
    notifier,
    targetAdmin,
    accessLog,
    symlinkHopsMax,
    accessRules,
  };
  let accounts: Accounts | undefined;
  let keys: KeySources = options;
  const server = await openListener(options, {
    name: 's3',
    refuse: createS3Refusal(random),
    create: async (authenticator, sites) => {
      const { secret, sessionKey, iamChanges: changes } = options;
      const { records, invalidations } = objects;
      invalidations.follow(({ isIam }) => isIam && accounts?.forget());
      const parts = { authenticator, records, invalidations, sessionKey, clock, random, changes };
      accounts = secret && new Accounts({ ...parts, secret, rules: accessRules });
      keys = { authenticator, ...(accounts && { accounts }) };
      const handler = createS3Handler({
        ...s3,
        authenticator,
        sites,
        ...(accounts && { accounts }),
      });
      await options.prepare?.(handler);
      return handler;
    },
  }).catch(async (error: unknown) => {
    await notifier.close();
    throw error;
  });
  const stopWork = isMainThread(options)
    ? startS3Work({ ...options, ...server.own, settings, notifier, accounts })
    : undefined;
  return {
    ...server,
    notifier,
    flushLogs: () => accessLog.flush(),
    listenSftp: async (net, address, hostKey) => {
      const { listenSftp } = await import('./sftp/listener.ts');
      const parts = { net, address, hostKey, keys, handler: server.own.handler };
      return await listenSftp({ ...options, ...parts });
    },
    close: async () => {
      await stopWork?.();
      await server.close();
      accounts?.close();
      await accessLog.flush();
      await notifier.close();
    },
  };
}

const writing = new Set(['PUT', 'POST', 'DELETE', 'COPY']);

function notifyingStored({ stored }: ObjectListenerOptions, handler: Handler): Handler {
  if (stored === undefined) return handler;
  return async (exchange) => {
    const reply = await handler(exchange);
    const { method } = exchange;
    const account = exchange.addressed?.account ?? exchange.account;
    if (writing.has(method) && reply.status < 300 && account !== undefined) stored(account);
    return reply;
  };
}

interface Dialect {
  readonly name: 's3' | 'swift';
  readonly refuse: (status: number, reason: string) => Promise<Reply>;
  readonly create: (authenticator: Authenticator, sites: SiteOrigins) => Handler | Promise<Handler>;
}

interface Listener extends ListeningServer {
  readonly admission: Admission;
  /** For the requests that the process makes itself. */
  readonly own: { readonly handler: Handler; readonly ended: (ended: Ended) => void };
}

async function openListener(options: ObjectListenerOptions, dialect: Dialect): Promise<Listener> {
  const authenticator = cacheAuthenticator(options.authenticator, options.clock, options.settings);
  const { traffic, workers, address } = options;
  const { name, refuse } = dialect;
  const admission =
    options.admission ??
    createAdmission(options.objects, { ...options, threads: workers?.threads });
  const sites = new SiteOrigins(name, options);
  const pipeline = createPipeline(
    { ...options, dialect: name, refuse, admission },
    await dialect.create(authenticator, sites),
  );
  const observed = notifyingStored(options, pipeline);
  const handler = traffic === undefined ? observed : counted(traffic, observed);
  const balance = workers?.balance;
  const idleness = options.observers.idleness;
  const ended = noteEnded(name, options);
  const server = await listenHttp(
    { ...options, balance, handler, refuse, idleness, ended },
    address,
  );
  sites.start(server.port, isMainThread(options));
  return {
    ...server,
    admission,
    own: { handler, ended },
    close: async () => {
      await sites.close();
      await server.close();
      authenticator.close();
    },
  };
}
