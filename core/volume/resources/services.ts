/** The routes for service processes, pools, hosts and user messages. */
import { sql } from 'kysely';
import Type from 'typebox';
import type { ApiReply, Route } from '#core/api';
import { deleteRows, findRow } from '#core/state';
import { isVisible, parameter, type Request, scoped, type VolumeCaller } from '../caller.ts';
import type { VolumeCore } from '../core.ts';
import { notFound, volumeFailure } from '../failures.ts';
import * as fields from '../fields.ts';
import { listRows } from '../listing.ts';
import { replicationTargets } from '../mirrors/mirror-rules.ts';
import type { MessageRow } from '../tables.ts';
import { linksOf, pageReply, type View } from '../views.ts';
import { freeze, isFrozen, refuseFrozen, thaw } from './frozen.ts';
import { failOverHost, hostReplication } from './host-replication.ts';
import { poolOf } from './volume-views.ts';

const binaries = ['cinder-scheduler', 'cinder-volume', 'cinder-backup'];

const changeBody = Type.Object({
  host: Type.Optional(Type.String({ minLength: 1, maxLength: 255 })),
  binary: Type.Optional(Type.String({ maxLength: 255 })),
  service: Type.Optional(Type.String({ maxLength: 255 })),
  backend_id: fields.optional(fields.text),
  disabled_reason: fields.optional(fields.text),
});

export function serviceRoutes(core: VolumeCore): Route<VolumeCaller>[] {
  return [
    ...scoped.get('/os-services', {
      policy: 'volume_extension:services:index',
      handle: (request) => listServices(core, request),
    }),
    ...scoped.put('/os-services/:action', {
      policy: 'volume_extension:services:update',
      body: changeBody,
      handle: (request) => changeService(core, request),
    }),
    ...scoped.get('/scheduler-stats/get_pools', {
      policy: 'scheduler_extension:scheduler_stats:get_pools',
      handle: async (request) => {
        const name = poolOf(core);
        const requested = request.version.minor >= 28 ? request.query.get('name') : null;
        if (requested !== null && requested !== name) return { body: { pools: [] } };
        const detail = /^(true|1|yes)$/i.test(request.query.get('detail') ?? '');
        const capabilities = detail ? { capabilities: await capabilitiesOf(core) } : {};
        return { body: { pools: [{ name, ...capabilities }] } };
      },
    }),
    ...scoped.get('/capabilities/:host', {
      policy: 'volume_extension:capabilities',
      handle: async (request) => {
        const host = parameter(request, 'host');
        const known = [core.host, `${core.host}@pileus`, poolOf(core)];
        if (!known.includes(host)) throw notFound('Host', host);
        return {
          body: {
            namespace: `OS::Storage::Capabilities::${core.host}`,
            vendor_name: 'Pileus',
            volume_backend_name: 'pileus',
            pool_name: 'pileus',
            driver_version: '1',
            storage_protocol: 'nbd',
            display_name: 'Pileus',
            description: 'Log-structured volumes over the object store',
            visibility: null,
            replication_targets: await replicationTargets(core),
            properties: {},
          },
        };
      },
    }),
    ...messageRoutes(core),
  ];
}

async function listServices(core: VolumeCore, request: Request): Promise<ApiReply> {
  const { query } = request;
  const disabled = await core.db.selectFrom('volume_disabled_service').selectAll().execute();
  const replication = { ...(await hostReplication(core)), frozen: await isFrozen(core) };
  const services = binaries.map((binary) => {
    const host = binary === 'cinder-volume' ? `${core.host}@pileus` : core.host;
    const off = disabled.find(({ id }) => id === `${binary}/${host}`);
    return {
      binary,
      host,
      zone: core.settings.zone,
      status: off === undefined ? 'enabled' : 'disabled',
      // One process does the work of all three services, and it is serving this request.
      state: 'up',
      updated_at: fields.timeOf(core.clock.nowUs()),
      disabled_reason: off?.reason ?? null,
      ...(request.version.minor >= 7 ? { cluster: null } : {}),
      ...(binary === 'cinder-volume'
        ? {
            ...replication,
            ...(request.version.minor >= 49 ? { backend_state: 'up' } : {}),
          }
        : {}),
    };
  });
  const matching = services.filter(
    ({ binary, host }) =>
      (query.get('binary') ?? binary) === binary &&
      [host, core.host].includes(query.get('host') ?? host),
  );
  return { body: { services: matching } };
}

async function changeService(
  core: VolumeCore,
  request: Request<Type.Static<typeof changeBody>>,
): Promise<ApiReply> {
  const what = parameter(request, 'action');
  const { host = '', disabled_reason: reason } = request.body;
  const binary = request.body.binary ?? request.body.service ?? '';
  if (what === 'failover_host' || what === 'failover') {
    await failOverHost(core, host, request.body.backend_id || undefined);
    return { status: 202 };
  }
  const hosts = [core.host, `${core.host}@pileus`];
  if (['freeze', 'thaw'].includes(what) && !hosts.includes(host))
    throw volumeFailure('invalid-input', {
      why: `host ${host.slice(0, 64)} has no volume service. List hosts with "openstack volume service list"`,
    });
  if (what === 'freeze' || what === 'thaw') {
    await (what === 'freeze' ? freeze(core) : thaw(core));
    return { status: 202 };
  }
  if (!['enable', 'disable', 'disable-log-reason'].includes(what))
    throw notFound('Service action', what);
  const known = binaries.includes(binary) && [core.host, `${core.host}@pileus`].includes(host);
  if (!known) throw notFound('Service', `${binary} on host ${host}`);
  const id = `${binary}/${host}`;
  if (what === 'disable-log-reason' && (reason ?? '').trim() === '')
    throw volumeFailure('refused', {
      why: 'Disabled reason contains invalid characters or is too long.',
    });
  if (what === 'enable') await deleteRows(core.db, 'volume_disabled_service', { id });
  else {
    const row = { id, reason: reason ?? null, since_us: core.clock.nowUs() };
    await core.db
      .insertInto('volume_disabled_service')
      .values(row)
      .onConflict((conflict) => conflict.column('id').doUpdateSet(row))
      .execute();
  }
  return {
    body: {
      host,
      service: binary,
      binary,
      disabled: what !== 'enable',
      status: what === 'enable' ? 'enabled' : 'disabled',
      ...(what === 'disable-log-reason' ? { disabled_reason: reason } : {}),
    },
  };
}

/** A disabled volume service accepts no new resources. */
export async function refuseDisabled(core: VolumeCore): Promise<void> {
  const off = await findRow(
    core.db,
    'volume_disabled_service',
    { id: `cinder-volume/${core.host}@pileus` },
    ['id'],
  );
  if (off !== undefined)
    throw volumeFailure('refused', {
      why: 'No valid backend was found: the volume service is disabled. Enable it with "openstack volume service set --enable".',
    });
  await refuseFrozen(core, core.db);
}

async function capabilitiesOf(core: VolumeCore): Promise<View> {
  const { gib, volumes } = await core.db
    .selectFrom('volume')
    .select((select) => [
      select.fn.coalesce(select.fn.sum<number>('size_gib'), sql<number>`0`).as('gib'),
      select.fn.countAll<number>().as('volumes'),
    ])
    .executeTakeFirstOrThrow();
  const space = await core.space();
  const targets = await replicationTargets(core);
  return {
    volume_backend_name: 'pileus',
    pool_name: 'pileus',
    vendor_name: 'Pileus',
    driver_version: '1',
    storage_protocol: 'nbd',
    total_capacity_gb: space.totalBytes / 2 ** 30,
    free_capacity_gb: space.freeBytes / 2 ** 30,
    provisioned_capacity_gb: Number(gib),
    allocated_capacity_gb: Number(gib),
    total_volumes: Number(volumes),
    thin_provisioning_support: true,
    thick_provisioning_support: false,
    multiattach: true,
    online_extend_support: true,
    QoS_support: true,
    consistent_group_snapshot_enabled: true,
    replication_enabled: targets.length > 0,
    group_replication_enabled: targets.length > 0,
    consistent_group_replication_enabled: targets.length > 0,
    replication_type: ['async'],
    replication_targets: targets,
    reserved_percentage: 0,
    max_over_subscription_ratio: '20.0',
    timestamp: fields.timeOf(core.clock.nowUs()),
    backend_state: 'up',
  };
}

function messageRoutes(core: VolumeCore): Route<VolumeCaller>[] {
  const { db } = core;
  const versions = { from: '3.3' };
  const theMessage = async (request: Request): Promise<MessageRow> => {
    const id = parameter(request, 'message_id');
    const row = await db
      .selectFrom('volume_message')
      .selectAll()
      .where('id', '=', id)
      .where('forget_at_us', '>', core.clock.nowUs())
      .executeTakeFirst();
    if (row === undefined || !isVisible(request, row)) throw notFound('Message', id);
    return row;
  };
  const target = async (request: Request) => ({
    project_id: (await theMessage(request)).project_id,
  });
  return [
    ...scoped.get('/messages', {
      policy: 'message:get_all',
      versions,
      handle: async (request) => {
        const page = await listRows(core, request, 'volume_message', {
          filters: ['event_id', 'resource_uuid', 'resource_type', 'request_id', 'message_level'],
          sortKeys: ['event_id', 'resource_type', 'message_level', 'request_id', 'resource_uuid'],
          // A message belongs to the resource's project, also if an administrator made the request.
          acrossProjects: ['project_id', 'resource_uuid', 'request_id'],
          where: [sql<boolean>`forget_at_us > ${core.clock.nowUs()}`],
        });
        return pageReply(request, 'messages', page, (row) => messageView(request, row));
      },
    }),
    ...scoped.get('/messages/:message_id', {
      policy: 'message:get',
      versions,
      target,
      handle: async (request) => ({
        body: { message: messageView(request, await theMessage(request)) },
      }),
    }),
    ...scoped.delete('/messages/:message_id', {
      policy: 'message:delete',
      versions,
      target,
      handle: async (request) => {
        const row = await theMessage(request);
        await deleteRows(db, 'volume_message', { id: row.id });
        return { status: 204 };
      },
    }),
  ];
}

function messageView(request: Request, row: MessageRow): View {
  return {
    id: row.id,
    event_id: row.event_id,
    user_message: row.text,
    message_level: row.level,
    resource_type: row.resource_type,
    resource_uuid: row.resource_id,
    request_id: row.request_id,
    created_at: fields.timeOf(row.created_at_us),
    guaranteed_until: fields.timeOf(row.forget_at_us),
    links: linksOf(request, 'messages', row.id),
  };
}
