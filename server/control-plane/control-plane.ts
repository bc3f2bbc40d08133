/** Opens the control plane: the database, identity, the OpenStack services and the dashboard. */

import type { CloudInfo } from '#core/control/calls/call-results';
import type { ApiServer, RevocationLog } from '#core/identity';
import { followStoredBytes } from '#core/usage';
import { sqlitePathIn } from '#failover/database/sqlite-file';
import { databaseAccess, openSoleLog } from '#failover/database-access';
import type { SoleLog } from '#failover/ring-log/sole-log';
import { findCluster } from '#membership/folder/cluster-file';
import { restoreMarkerPath } from '#membership/folder/restore-marker';
import { FolderKeys } from '#membership/keys/folder-keys';
import { addressOf } from '#membership/ports';
import { about, joinStatus } from '#membership/status/status-parts';
import { clientCa } from '#membership/tls/public-tls';
import { version } from '#membership/version';
import { accountOf } from '#proxy/authenticator';
import { catalogAt, catalogOriginOf, publishedEndpoints } from '../interfaces/endpoints.ts';
import type {
  ControlCalls,
  ControlPlane,
  DataPlane,
  ObjectApi,
} from '../interfaces/plane-interfaces.ts';
import { dispatch } from '../operator/dispatch.ts';
import type { ServerContext } from '../process/context.ts';
import { AdminAccess } from './admin-access.ts';
import { accessCalls } from './calls/access-calls.ts';
import { bucketCalls } from './calls/bucket-calls.ts';
import { type CredentialPeer, credentialCalls, credentialPeer } from './calls/credential-calls.ts';
import { doctorCalls } from './calls/doctor-calls.ts';
import { containerFinder } from './calls/find-containers.ts';
import { createBuckets, firstBucketCalls } from './calls/first-buckets.ts';
import { withIamUsers } from './calls/iam-user-calls.ts';
import { operationCalls } from './calls/operation-calls.ts';
import { quotaCalls } from './calls/quota-calls.ts';
import { openTargetCalls } from './calls/target-calls.ts';
import { tenantCalls } from './calls/tenant-calls.ts';
import { userCalls } from './calls/user-calls.ts';
import { websiteUrls } from './calls/website-urls.ts';
import type { ControlPlaneParts } from './control-plane-parts.ts';
import { type ControlCore, openControlCore } from './core.ts';
import { copyTemplateIfNew } from './database-template.ts';
import { readFirstStart } from './first-start.ts';
import { ObjectTraffic } from './metering/traffic.ts';
import { revocationLogOf, unlessStorageFails } from './recovery/follow-revocations.ts';
import { formerProjects } from './recovery/former-projects.ts';
import { openRegionCalls, serviceLink } from './regions.ts';
import { serviceProject } from './service-project.ts';
import { isEnabled } from './services/service-table.ts';
import { Services } from './services/services.ts';

interface IdentityParts extends ControlPlaneParts {
  readonly data: DataPlane;
  readonly context: ServerContext;
}

export interface OpenedIdentity extends IdentityParts {
  readonly masterKeys: FolderKeys;
  readonly core: ControlCore;
  readonly traffic: ObjectTraffic;
  readonly access: AdminAccess;
  readonly revocations: RevocationLog;
  readonly soleLog: SoleLog | undefined;
}

/** The services are open. `listen` and `startWork` follow in this order. */
export interface OpenedControlPlane {
  readonly control: ControlPlane;
  info(): Promise<CloudInfo>;
  /** Resumes operations, and opens the hosts' port, the API and the dashboard. */
  listen(): Promise<ApiServer>;
  /** Starts the background work that needs the API. */
  startWork(): Promise<void>;
}

/** The database, identity and the first buckets: all that S3 and Swift need before they listen. */
export async function openIdentity(
  parts: IdentityParts,
  opened: AsyncDisposableStack,
): Promise<OpenedIdentity> {
  const { folder, only, data, context } = parts;
  const { settings, log, observers } = context;
  const { endpoints, objects, tls } = data;
  const published = publishedEndpoints(endpoints, only);
  const first = parts.preparesMachine ? readFirstStart() : undefined;
  const { member } = parts;
  const masterKeys = new FolderKeys(parts);
  const store = { folder, masterKeys, tables: data.tables };
  const hasSoleLog = member === undefined && parts.preparesMachine && settings.state.url === '';
  const soleLog = hasSoleLog ? await openSoleLog(store, context) : undefined;
  // A simulated machine has its own SQLite.
  if (hasSoleLog && context.machine.openSqlite === undefined)
    await copyTemplateIfNew(folder.disk, sqlitePathIn(folder));
  const database = member
    ? await databaseAccess({ ...store, member }, context, opened)
    : soleLog && { commitLog: soleLog };
  const core = await openControlCore(
    folder,
    context,
    {
      catalog: catalogAt(published),
      database,
      catalogOrigin: catalogOriginOf(
        { endpoints, host: parts.baseAddress.host },
        settings,
        parts.member,
      ),
      firstAdmin: first?.admin,
      formerProjects: await formerProjects(folder, data),
      identityChanged: () => data.identityChanged(),
      replicateIdentity: data.replicateIdentity,
      auditOutbox: objects.auditOutbox,
      s3Keys: objects.accessKeys,
    },
    opened,
  );
  const { identity, state, admin } = core;
  const revocations = revocationLogOf(identity, data.tables);
  // This must happen before S3 and Swift listen.
  if (folder.files.existsSync(restoreMarkerPath(folder)))
    await unlessStorageFails(revocations.replay(), log);
  if (first !== undefined)
    await createBuckets(
      { identity, admin, objects },
      findCluster(folder)?.firstBuckets ?? [],
      first,
    );
  const common = { state, clock: context.clock, log, observers };
  followStoredBytes(
    {
      ...common,
      notes: objects.workIndex,
      projectIds: () => identity.projectIds(),
      totalsOf: (projectId) => objects.accounts.usage(accountOf(projectId)),
    },
    opened,
  );
  const isMeasured = isEnabled('metric', only) && settings.metering.sweepSeconds > 0;
  const traffic = new ObjectTraffic({ ...common, isMeasured, collect: () => data.takeTraffic() });
  traffic.follow(opened);
  const access = new AdminAccess({
    folder,
    log,
    identity,
    admin,
    s3Region: settings.s3.region,
    cloud: {
      endpoints: published,
      only,
      data: folder.root,
      pid: parts.pid,
      ...clientCa(folder, settings.api, tls?.authority),
    },
  });
  if (first?.isEveryStart === true) await access.apply(first.admin);
  else if (first !== undefined) await access.remember(first.admin);
  return { ...parts, masterKeys, core, traffic, access, revocations, soleLog };
}

export async function openServices(
  parts: OpenedIdentity & { readonly objectApi: ObjectApi },
  opened: AsyncDisposableStack,
): Promise<OpenedControlPlane> {
  const { baseAddress, core, data, access, objectApi, context } = parts;
  const { identity, admin } = core;
  const { objects, tls } = data;
  await identity.hashFirstPassword(admin.password);
  await parts.soleLog?.start(opened);
  const services = new Services(parts, opened);
  const mirrors = () => services.get('volume').mirrors();
  const isRestored = parts.folder.files.existsSync(restoreMarkerPath(parts.folder));
  const holders = { identity, admin, objects, volumes: () => services.get('volume').credentials };
  const regionCalls = await openRegionCalls(
    { identity, data, isRestored, mirrors, credentials: credentialPeer(holders) },
    opened,
  );
  await services.open();
  // Written before `up` returns, since the next command that users type reads these files.
  await access.write();
  if (parts.preparesMachine) opened.defer(access.follow());
  const documentScans = {
    ...services.joined('doubtful'),
    'S3 policies and lifecycle rules': (signal: AbortSignal) =>
      data.doubtfulS3Documents(() => identity.projectIds(), signal),
  };
  const calls: ControlCalls = {
    info: () => access.info(),
    'release-show': async () => version,
    ...withIamUsers({ identity, admin, objects }, userCalls(identity, access, admin)),
    ...bucketCalls(
      { identity, admin, objects, storedAccounts: () => data.storedAccounts() },
      (bucket, endpoint = access.endpoints.s3) =>
        websiteUrls({ baseAddress, settings: context.settings, objects }, bucket, endpoint),
    ),
    ...accessCalls({ identity, admin, objects }),
    ...credentialCalls(holders, (region) =>
      serviceLink<CredentialPeer>(data, 'credentials').peer(region, true),
    ),
    ...quotaCalls({ identity, quotas: core.quotas, objects }),
    ...tenantCalls({ identity, admin, quotas: core.quotas, objects }),
    ...operationCalls(core),
    ...openTargetCalls({ ...core, targets: data.targets }, context, opened),
    ...firstBucketCalls({ identity, admin, objects }),
    'bucket-traffic': async ({ account, container, span }) => {
      await objects.containers.open(account, container);
      return (await parts.traffic.recent()).report(account, container, span);
    },
    ...services.calls(),
    ...regionCalls,
    ...doctorCalls(documentScans, context.clock),
  };
  const secure = tls === undefined ? {} : { tls: tls.tls };
  return {
    control: {
      call: (name, ...call) => dispatch(calls, name, ...call),
      findHost: async (fingerprint) => {
        const member = await services.get('host-registry').members.find(fingerprint);
        return member && { name: member.name, tunnel: member.tunnel };
      },
      takeHost: (connection, socket) => {
        const sessions = services.find('host-sessions');
        if (sessions === undefined) socket.destroy();
        else sessions.take(connection, socket);
      },
      metrics: async () => '',
      failingWork: async () => services.find('host-sessions')?.work.failing() ?? [],
      ...identity.source,
      findVolumeKey: async (keyId) => services.get('key-manager').forVolumes.find(keyId),
      serviceProject: () => serviceProject(identity),
      isDiskAt: async (host, disk) =>
        (await services.find('host-registry')?.disks.isAt(host, disk)) === true,
      stored: (account) => services.find('dashboard')?.stored(account),
      status: async () =>
        joinStatus([
          await services.status(),
          about(
            'service',
            { notes: await identity.notes(), outages: await access.outages() },
            'identity',
          ),
          about(
            'service',
            {
              problems: parts.soleLog?.problems() ?? [],
              isDatabaseCopied: parts.soleLog?.isCurrent ?? context.settings.state.url !== '',
            },
            'database',
          ),
        ]),
    },
    info: () => access.info(),
    listen: async () => {
      await services.listenBeforeApi();
      const api = await core.listen({
        ...addressOf(baseAddress, 'identity'),
        ...secure,
        socketPath: parts.apiSocket,
        services: services.joined('apis'),
        unavailable: {
          byPrefix: services.unavailable(),
          isValidToken: async (token) => (await core.authenticate(token)) !== undefined,
        },
        // S3 and Swift are also served here, so that one address serves the whole cloud.
        rawHandlers: {
          '/object-store': objectApi.swift,
          '/s3': objectApi.s3,
          ...services.joined('rawHandlers'),
        },
        upgrades: services.joined('upgrades'),
        ofControl: {
          call: (name, args) => dispatch({ ...calls, ...data.calls }, name, args),
          emptying: {
            plan: async (host) => services.get('compute').emptying.plan(host),
            begin: async (host, caller) => services.get('compute').emptying.begin(host, caller),
          },
          findContainers: containerFinder({ identity, objects }),
        },
      });
      opened.defer(() => api.close());
      await services.listenAfterApi(api);
      return api;
    },
    startWork: () => services.startWork(),
  };
}
