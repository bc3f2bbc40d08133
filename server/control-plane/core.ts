/** The core that all services share: the database, identity, operations and the API server. */

import type { Logger } from '#common';
import type { OutboxRows } from '#common/audit/outbox-row';
import {
  type AuditRecord,
  type Caller,
  Creations,
  type InProcessCall,
  type Policy,
  type PolicyRules,
} from '#core/api';
import { type ControlParts, controlService } from '#core/control';
import { followSignOns, type SignOns } from '#core/dashboard/sign-ons';
import {
  type AdminCredentials,
  type ApiServer,
  type ApiServerOptions,
  AtRestCipher,
  authenticatorFor,
  type CatalogEntry,
  createIdentity,
  ensureAdminCredentials,
  ensureEncryptionKey,
  type Identity,
  type ProjectSummary,
  startApiServer,
} from '#core/identity';
import {
  AuditTrail,
  Events,
  findResourceName,
  type NewEvent,
  type ResourceRef,
  startJournalPruning,
} from '#core/journal';
import {
  createOperations,
  loadWaker,
  type Operation,
  type Operations,
  type Waker,
} from '#core/operations';
import { createQuotas, type Quotas } from '#core/quotas';
import { openState, type State, type StateOptions } from '#core/state';
import { listUsage, withLabels } from '#core/usage';
import type { DataFolder } from '#membership/folder/data-folder';
import { identityFiles } from '#membership/folder/identity-files';
import { secretFilePath } from '#membership/folder/secret-files';
import type { ServerContext } from '../process/context.ts';
import type { FirstStartConfig } from './first-start.ts';
import { readPolicies } from './policy-file.ts';
import { allMigrations } from './services/migrations.ts';
import { servicesStarting } from './services/outages.ts';

export type ListenOptions = Pick<
  ApiServerOptions,
  'host' | 'port' | 'socketPath' | 'tls' | 'services' | 'unavailable' | 'rawHandlers' | 'upgrades'
> & {
  /** What the control service needs from other modules. */
  readonly ofControl: Pick<ControlParts, 'call' | 'emptying' | 'findContainers'>;
};

export interface ControlCore {
  readonly state: State;
  readonly operations: Operations;
  readonly quotas: Quotas;
  readonly events: Events;
  readonly audit: AuditTrail;
  /** Encrypts secrets before they are stored in the database. */
  readonly sealer: AtRestCipher;
  /** Validates a token for the services other than identity. */
  authenticate(token: string): Promise<Caller | undefined>;
  readonly identity: Identity;
  readonly admin: AdminCredentials;
  /** The overrides from `policy.yaml`, by service. */
  readonly policies: Readonly<Record<string, PolicyRules>>;
  /** Starts the API server. All services must be open. */
  listen(at: ListenOptions): Promise<ApiServer>;
  /** Calls a service of this process. Fails with `services-starting` before `listen`. */
  readonly ask: InProcessCall;
  /** Like `ask`, on behalf of a client. */
  readonly askFor: ApiServer['callFor'];
  /** The listener receives the audit record of each mutating request, once it is handled. */
  onAnswered(listener: (record: AuditRecord) => void): void;
  /** The observer is called when an operation starts or ends. */
  onOperation(observer: (operation: Operation) => void): void;
}

export interface ControlCoreParts {
  /** Set on a cluster member. */
  readonly database?: Partial<StateOptions> | undefined;
  readonly firstAdmin?: FirstStartConfig['admin'] | undefined;
  readonly formerProjects?: readonly ProjectSummary[];
  readonly catalog: readonly CatalogEntry[];
  readonly catalogOrigin?: ((url: URL) => Promise<string>) | undefined;
  /** Notifies the data plane that its copy of identity has changed. */
  readonly identityChanged: () => Promise<void>;
  readonly replicateIdentity?: (() => Promise<void>) | undefined;
  /** The audit records of the data planes. */
  readonly auditOutbox?: OutboxRows;
  readonly s3Keys?: Parameters<typeof createIdentity>[0]['s3Keys'];
}

export async function openControlCore(
  folder: DataFolder,
  context: ServerContext,
  parts: ControlCoreParts,
  opened: AsyncDisposableStack,
): Promise<ControlCore> {
  const { catalog, catalogOrigin, database, firstAdmin, identityChanged, replicateIdentity } =
    parts;
  const { settings, random, metrics, observers } = context;
  const policies = readPolicies(folder.path('policy.yaml'));
  const log = context.log.child({ room: 'controller' });
  const common = { disk: folder.disk, clock: context.clock, log };
  const path = folder.path('state', 'pileus.sqlite');
  const state = await openState({
    path,
    settings: settings.state,
    migrations: allMigrations,
    openSqlite: context.machine.openSqlite,
    ...database,
    ...common,
  });
  opened.defer(() => state.close());
  const { path: copyPath, sealingKeyPath } = identityFiles(folder);
  const sealingKey = await ensureEncryptionKey(folder.disk, sealingKeyPath, random);
  const events = new Events(state, context.clock, random);
  let signOns: (() => SignOns) | undefined;
  const identity = await createIdentity({
    // Read at the first use, so that a mistake in the file does not stop identity.
    signOnClients: () => {
      signOns ??= followSignOns(secretFilePath(folder, settings, 'single-sign-on.yaml'), log);
      return Object.values(signOns());
    },
    state,
    notify: (transaction, event) => events.emit(transaction, event),
    sealingKey,
    catalogOrigin,
    s3Keys: parts.s3Keys,
    copy: {
      disk: folder.disk,
      path: copyPath,
      changed: identityChanged,
      replicate: replicateIdentity,
    },
    settings: settings.identity,
    random,
    clock: context.clock,
    log,
    observers,
  });
  opened.defer(() => identity.close());
  const admin = await ensureAdminCredentials(
    folder.disk,
    folder.path('secrets', 'admin.json'),
    random,
    firstAdmin,
  );
  await identity.bootstrap(admin, catalog, parts.formerProjects);
  const quotas = createQuotas(state);
  const findName = (of: ResourceRef) => findResourceName(state, of);
  const audit = new AuditTrail({
    state,
    findName,
    outbox: parts.auditOutbox,
    settings: settings.journal,
    clock: context.clock,
    random,
    log,
    observers,
  });
  opened.defer(() => audit.close());
  const operationListeners: ((operation: Operation) => void)[] = [];
  const waker = await wakerOf(context, log, opened);
  const owner = `${context.clusterId}/${context.name}`;
  const operations = createOperations({
    state,
    settings: settings.operations,
    owner,
    clock: context.clock,
    random,
    log,
    observers,
    metrics,
    ...(waker === undefined ? {} : { announce: () => waker.announce() }),
    needsCheck: true,
    observe: async (transaction, operation) => {
      await events.emit(transaction, eventOf(operation));
      state.afterCommit(transaction, () => {
        for (const listener of operationListeners) listener(operation);
      });
    },
  });
  opened.defer(() => operations.close());
  const isHeld = () => operations.restore.holdsDeletions();
  const keeping = startJournalPruning({
    state,
    settings: settings.journal,
    clock: context.clock,
    log,
    observers,
    isHeld,
  });
  opened.defer(() => keeping.stop());
  waker?.listen(() => operations.wake());
  const sealer = new AtRestCipher(sealingKey, random);
  const creations = new Creations({ state, owner, sealer, clock: context.clock, random, log });
  const authenticate = authenticatorFor(identity);
  // A true cycle: the server mounts the services, and they call each other through the server.
  let server: ApiServer | undefined;
  const started = (): ApiServer => {
    if (server === undefined) throw servicesStarting();
    return server;
  };
  const listeners: ((record: AuditRecord) => void)[] = [];
  const ask: InProcessCall = async (request) => started().call(request);
  return {
    state,
    operations,
    quotas,
    events,
    audit,
    sealer,
    authenticate,
    identity,
    admin,
    policies,
    listen: async ({ services, ofControl, ...at }) => {
      // Every service has registered its workflows, so operations can resume.
      await operations.open();
      const rules = new Map<string, Policy>();
      const control = controlService({
        operations,
        events,
        audit,
        ask,
        authenticate,
        listUsage: async (query) => withLabels(state.db, await listUsage(state.db, query)),
        ...ofControl,
        policies: () => rules,
      });
      const mounted = {
        '': identity.service,
        '/identity': identity.service,
        '/control': control,
        ...services,
      };
      for (const { name, policy } of Object.values(mounted))
        rules.set(name, policy.with(policies[name] ?? {}));
      server = await startApiServer({
        services: mounted,
        findName,
        audit: async (record, { isAwaited }) => {
          audit.record(record);
          if (isAwaited) await audit.commit();
          for (const listener of listeners) listener(record);
        },
        ...at,
        net: context.net,
        clock: context.clock,
        random,
        log,
        metrics,
        settings: settings.api,
        policies,
        creations,
      });
      return server;
    },
    ask,
    askFor: async (request) => started().callFor(request),
    onAnswered: (listener) => listeners.push(listener),
    onOperation: (listener) => operationListeners.push(listener),
  };
}

/** The Redis client is loaded only if it is configured. */
async function wakerOf(
  { settings, clusterId }: ServerContext,
  log: Logger,
  opened: AsyncDisposableStack,
): Promise<Waker | undefined> {
  const url = settings.operations.redisUrl;
  if (url === '') return undefined;
  const { connectWaker } = await loadWaker();
  const waker = connectWaker({ url, cluster: clusterId, log });
  opened.defer(() => waker.close());
  return waker;
}

function eventOf(operation: Operation): NewEvent {
  const { id, workflow, state, resource, projectId, userId, requestId, error } = operation;
  const what = { succeeded: 'end', failed: 'error', cancelled: 'cancel' } as const;
  const ending = state in what ? what[state as keyof typeof what] : 'start';
  const payload = { operation_id: id, ...(error === undefined ? {} : { error: error.message }) };
  return { type: `${workflow}.${ending}`, resource, projectId, userId, requestId, payload };
}
