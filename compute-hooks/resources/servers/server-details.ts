/** Server subresources: metadata, tags, addresses, actions, diagnostics and topology. */

import { sql } from 'kysely';
import Type from 'typebox';
import { propertyRoutes, type Route } from '#core/api';
import { findRow } from '#core/state';
import { type ComputeCaller, compute, parameter, type Request } from '../../caller.ts';
import type { ComputeCore } from '../../core.ts';
import type { Diagnostics } from '../../drivers/driver.ts';
import { computeFailure, refused } from '../../failures.ts';
import * as fields from '../../fields.ts';
import { pluggedPorts } from '../../guests/existing-ports.ts';
import { parseFlavor } from '../../guests/flavor-spec.ts';
import { driverOfServer, requireCapability } from '../../hosts/driver-choice.ts';
import { checkMetadataQuota } from '../../quotas.ts';
import { serverInPath, serverTarget } from '../../rows.ts';
import { changeServers, updateServers } from '../../server-rows.ts';
import type { ActionRow, ServerRow } from '../../tables.ts';
import { pageOf } from '../pages.ts';
import { changesIn } from '../time-filter.ts';
import { addressesOf, metadataView, type View } from './server-views.ts';
import { refuseLocked } from './servers.ts';

export function serverDetailRoutes(core: ComputeCore): Route<ComputeCaller>[] {
  return [
    ...metadataRoutes(core),
    ...tagRoutes(core),
    ...addressRoutes(core),
    ...historyRoutes(core),
    ...diagnosticRoutes(core),
  ];
}

/** Returns the previous tags. `change` gets them in the transaction, so that none is lost. */
function changeTags(
  core: ComputeCore,
  request: Request,
  change: (tags: readonly string[], row: ServerRow) => readonly string[],
): Promise<readonly string[]> {
  return core.change(async (transaction) => {
    const row = await serverInPath(core, request, transaction);
    const before = fields.parseList(row.tags_json);
    const after = change(before, row);
    const set = { tags_json: JSON.stringify(after), updated_at_us: core.clock.latestUs() };
    if (after !== before) await updateServers(transaction, (one) => one('id', '=', row.id), set);
    return before;
  });
}

function metadataRoutes(core: ComputeCore): Route<ComputeCaller>[] {
  const target = serverTarget(core);
  const policy = (verb: string) => `os_compute_api:server-metadata:${verb}`;
  return propertyRoutes<Request, Route<ComputeCaller>>({
    route: (declaration) => compute({ ...declaration, target }),
    path: '/servers/:server_id/metadata',
    member: 'metadata',
    single: 'meta',
    pairs: fields.metadata,
    pair: Type.Record(
      Type.String({ pattern: '^[a-zA-Z0-9-_:. ]{1,255}$' }),
      Type.String({ maxLength: 255 }),
      { additionalProperties: false, minProperties: 1, maxProperties: 1 },
    ),
    policies: {
      list: policy('index'),
      merge: policy('create'),
      replace: policy('update_all'),
      show: policy('show'),
      set: policy('update'),
      delete: policy('delete'),
    },
    statuses: { delete: 204 },
    read: async (request) => metadataView(request, await serverInPath(core, request)),
    change: (request, after) =>
      core.change(async (transaction) => {
        const row = await serverInPath(core, request, transaction);
        const metadata = after(fields.parseMap(row.metadata_json));
        refuseLocked(request, row);
        await checkMetadataQuota(core, row.project_id, metadata, transaction);
        const set = {
          metadata_json: JSON.stringify(metadata),
          updated_at_us: core.clock.latestUs(),
        };
        await changeServers(core, transaction, (server) => server('id', '=', row.id), set);
        return metadata;
      }),
    missing: () => computeFailure('missing', { why: 'Metadata item was not found' }),
    mismatched: () => refused('Request body and URI mismatch'),
  });
}

const tagsMax = 50;

function tagRoutes(core: ComputeCore): Route<ComputeCaller>[] {
  const target = serverTarget(core);
  const path = '/servers/:server_id/tags';
  const versions = { from: '2.26' };
  const policy = (name: string) => `os_compute_api:os-server-tags:${name}`;
  const tagsOf = (row: ServerRow) => fields.parseList(row.tags_json);
  const tag = Type.String({ minLength: 1, maxLength: 60, pattern: '^[^,/]*$' });
  const missing = (row: ServerRow, name: string) =>
    computeFailure('missing', { why: `Server ${row.id} has no tag '${name}'` });
  return [
    compute.get(path, {
      policy: policy('index'),
      versions,
      target,
      handle: async (request) => ({ body: { tags: tagsOf(await serverInPath(core, request)) } }),
    }),
    compute.put(path, {
      policy: policy('update_all'),
      versions,
      target,
      body: fields.object({ tags: Type.Array(tag, { maxItems: tagsMax }) }),
      handle: async (request) => {
        const tags = [...new Set(request.body.tags)];
        await changeTags(core, request, () => tags);
        return { body: { tags } };
      },
    }),
    compute.delete(path, {
      policy: policy('delete_all'),
      versions,
      target,
      handle: async (request) => {
        await changeTags(core, request, () => []);
        return { status: 204 };
      },
    }),
    compute.get(`${path}/:tag`, {
      policy: policy('show'),
      versions,
      target,
      handle: async (request) => {
        const row = await serverInPath(core, request);
        const name = parameter(request, 'tag');
        if (!tagsOf(row).includes(name)) throw missing(row, name);
        return { status: 204 };
      },
    }),
    compute.put(`${path}/:tag`, {
      policy: policy('update'),
      versions,
      target,
      handle: async (request) => {
        const name = parameter(request, 'tag');
        if (!/^[^,/]{1,60}$/.test(name)) throw refused(`Invalid tag '${name.slice(0, 64)}'`);
        const before = await changeTags(core, request, (tags) => {
          if (tags.includes(name)) return tags;
          if (tags.length >= tagsMax)
            throw refused(`The number of tags exceeded the per-server limit ${tagsMax}`);
          return [...tags, name];
        });
        if (before.includes(name)) return { status: 204 };
        const id = parameter(request, 'server_id');
        return {
          status: 201,
          headers: {
            Location: `${request.baseUrl}/v2.1/servers/${id}/tags/${encodeURIComponent(name)}`,
          },
        };
      },
    }),
    compute.delete(`${path}/:tag`, {
      policy: policy('delete'),
      versions,
      target,
      handle: async (request) => {
        const name = parameter(request, 'tag');
        await changeTags(core, request, (tags, row) => {
          if (!tags.includes(name)) throw missing(row, name);
          return tags.filter((one) => one !== name);
        });
        return { status: 204 };
      },
    }),
  ];
}

function addressRoutes(core: ComputeCore): Route<ComputeCaller>[] {
  const target = serverTarget(core);
  const path = '/servers/:server_id/ips';
  const plain = async (request: Request) => {
    const row = await serverInPath(core, request);
    const ports = await pluggedPorts(core, [row]);
    return Object.fromEntries(
      Object.entries(addressesOf(ports)).map(([network, list]) => [
        network,
        list.map(({ version, addr }) => ({ version, addr })),
      ]),
    );
  };
  return [
    compute.get(path, {
      policy: 'os_compute_api:ips:index',
      target,
      handle: async (request) => ({ body: { addresses: await plain(request) } }),
    }),
    compute.get(`${path}/:network`, {
      policy: 'os_compute_api:ips:show',
      target,
      handle: async (request) => {
        const name = parameter(request, 'network');
        const list = (await plain(request))[name];
        if (list === undefined)
          throw computeFailure('missing', { why: 'Instance is not a member of specified network' });
        return { body: { [name]: list } };
      },
    }),
  ];
}

function historyRoutes(core: ComputeCore): Route<ComputeCaller>[] {
  const path = '/servers/:server_id/os-instance-actions';
  // Instance actions remain readable after the server is deleted.
  const theRow = async (request: Request) => {
    const id = parameter(request, 'server_id');
    const row = await findRow(core.db, 'compute_server', { id });
    const mine = row?.project_id === request.caller?.projectId || request.caller?.isAdmin;
    const shown = row?.deleted_at_us === null || request.minor >= 21;
    if (row === undefined || !mine || !shown)
      throw computeFailure('missing', { why: `Instance ${id} could not be found.` });
    return row;
  };
  const target = async (request: Request) => ({ project_id: (await theRow(request)).project_id });
  const view = (request: Request, row: ActionRow): View => ({
    action: row.action,
    instance_uuid: row.server_id,
    request_id: row.request_id,
    user_id: row.user_id,
    project_id: row.project_id,
    start_time: fields.microsTimestamp(row.started_at_us),
    message: row.message,
    ...(request.minor >= 58
      ? { updated_at: fields.microsTimestamp(row.ended_at_us ?? row.started_at_us) }
      : {}),
  });
  return [
    compute.get(path, {
      policy: 'os_compute_api:os-instance-actions:list',
      target,
      handle: async (request) => {
        const server = await theRow(request);
        const { since = 0, before } = request.minor >= 58 ? changesIn(request) : {};
        const changed = sql<boolean>`coalesce(ended_at_us, started_at_us) between ${since} and ${before ?? Number.MAX_SAFE_INTEGER}`;
        const own = core.db.selectFrom('compute_action').where('server_id', '=', server.id);
        const { rows, links } = await pageOf(core, request, own.selectAll(), {
          where: [changed],
          order: [
            ['started_at_us', 'desc'],
            ['id', 'asc'],
          ],
          markerColumn: 'request_id',
          links: 'links',
          since: 58,
        });
        return { body: { instanceActions: rows.map((row) => view(request, row)), ...links } };
      },
    }),
    compute.get(`${path}/:request_id`, {
      policy: 'os_compute_api:os-instance-actions:show',
      target,
      handle: async (request) => {
        const server = await theRow(request);
        const id = parameter(request, 'request_id');
        const row = await findRow(core.db, 'compute_action', {
          server_id: server.id,
          request_id: id,
        });
        if (row === undefined)
          throw computeFailure('missing', {
            why: `Action for request_id ${id} on instance ${server.id} not found`,
          });
        const event = {
          event: `compute_${row.action}`,
          start_time: fields.microsTimestamp(row.started_at_us),
          finish_time: fields.microsTimestamp(row.ended_at_us),
          result: row.ended_at_us === null ? null : row.message === null ? 'Success' : 'Error',
          traceback: null,
          ...(request.minor >= 62 && request.caller?.isAdmin ? { host: row.host } : {}),
          ...(request.minor >= 84 ? { details: row.message === null ? null : server.failure } : {}),
        };
        return { body: { instanceAction: { ...view(request, row), events: [event] } } };
      },
    }),
  ];
}

function diagnosticRoutes(core: ComputeCore): Route<ComputeCaller>[] {
  const target = serverTarget(core);
  return [
    compute.get('/servers/:server_id/diagnostics', {
      policy: 'os_compute_api:os-server-diagnostics',
      target,
      handle: async (request) => {
        const row = await serverInPath(core, request);
        await requireCapability(core.db, row, 'diagnostics');
        const { hypervisor } = core.host(row.host);
        const stats = await hypervisor.diagnostics(row.id);
        const driver = row.driver === null ? undefined : await driverOfServer(core.db, row);
        const type = driver?.types[0] ?? (await hypervisor.facts()).type;
        return { body: request.minor >= 48 ? standard(row, stats, type) : raw(stats) };
      },
    }),
    compute.get('/servers/:server_id/topology', {
      policy: 'os_compute_api:compute:server:topology:index',
      versions: { from: '2.78' },
      target,
      handle: async (request) => {
        await serverInPath(core, request);
        return { body: { nodes: [], pagesize_kb: null } };
      },
    }),
    compute.get('/servers/:server_id/os-security-groups', {
      policy: 'os_compute_api:servers:show',
      target,
      handle: async (request) => {
        const row = await serverInPath(core, request);
        const ports = await pluggedPorts(core, [row]);
        const groups = new Map(
          ports.flatMap((port) => port.securityGroups.map((one) => [one.id, one])),
        );
        return {
          body: {
            security_groups: [...groups.values()].map(({ id, name }) => ({
              id,
              name,
              description: '',
              tenant_id: row.project_id,
              rules: [],
            })),
          },
        };
      },
    }),
  ];
}

function standard(row: ServerRow, stats: Diagnostics, type: string): View {
  return {
    config_drive: row.config_drive === 1,
    driver: 'libvirt',
    hypervisor: type.toLowerCase(),
    hypervisor_os: 'linux',
    uptime: stats.uptimeS,
    state: stats.state,
    num_cpus: parseFlavor(row.flavor_json).vcpus,
    num_nics: 0,
    num_disks: stats.disks.length,
    cpu_details: stats.cpuTimesNs.map((time, id) => ({ id, time, utilisation: null })),
    nic_details: [],
    disk_details: stats.disks.map((disk) => ({
      read_bytes: disk.readBytes,
      read_requests: disk.readRequests,
      write_bytes: disk.writeBytes,
      write_requests: disk.writeRequests,
      errors_count: disk.errors,
    })),
    memory_details: { maximum: stats.memoryMaxMib, used: stats.memoryUsedMib },
  };
}

function raw(stats: Diagnostics): View {
  return {
    ...Object.fromEntries(stats.cpuTimesNs.map((time, at) => [`cpu${at}_time`, time])),
    ...Object.assign(
      {},
      ...stats.disks.map((disk, at) => ({
        [`vd${String.fromCharCode(97 + at)}_read`]: disk.readBytes,
        [`vd${String.fromCharCode(97 + at)}_read_req`]: disk.readRequests,
        [`vd${String.fromCharCode(97 + at)}_write`]: disk.writeBytes,
        [`vd${String.fromCharCode(97 + at)}_write_req`]: disk.writeRequests,
        [`vd${String.fromCharCode(97 + at)}_errors`]: disk.errors,
      })),
    ),
    memory: stats.memoryMaxMib * 1024,
    'memory-actual': stats.memoryUsedMib * 1024,
  };
}
