/** Administrative views of hosts: hypervisors, compute services and availability zones. */

import Type from 'typebox';
import { nextLinks, nextQuery, type Route } from '#core/api';
import { deleteRows, updateRows } from '#core/state';
import { type ComputeCaller, compute, parameter, type Request } from '../caller.ts';
import type { ComputeCore, Tx } from '../core.ts';
import { conflicting, missing, refused } from '../failures.ts';
import * as fields from '../fields.ts';
import { type HostView, hostReport, hostViews, isUp } from '../hosts/host-views.ts';
import { deleteProviderRows } from '../placement/providers.ts';
import type { HostRow } from '../tables.ts';
import { limitOf, unknownMarker } from './pages.ts';
import type { View } from './servers/server-views.ts';

export function hostRoutes(core: ComputeCore): Route<ComputeCaller>[] {
  return [...hypervisorRoutes(core), ...serviceRoutes(core), ...zoneRoutes(core)];
}

/** Before 2.53, hypervisors and services have integer IDs, which are derived from the UUID. */
export const numberOf = (id: string): number => Number.parseInt(id.slice(0, 7), 16) + 1;
const idOf = (request: Request, id: string) => (request.minor >= 53 ? id : numberOf(id));

function hypervisorRoutes(core: ComputeCore): Route<ComputeCaller>[] {
  const policy = (name: string) => `os_compute_api:os-hypervisors:${name}`;
  const list = async (request: Request) => {
    const { minor, query } = request;
    const pattern = minor >= 53 ? query.get('hypervisor_hostname_pattern') : null;
    const views = await hostViews(core, core.db);
    if (minor < 33) return { rows: views, links: {} };
    if (pattern === null) {
      // Paged in memory: before 2.53 a marker is a number computed from the id.
      const ids = views.map(({ row }) => String(idOf(request, row.id)));
      const marker = query.get('marker');
      const start = marker === null ? 0 : ids.indexOf(marker) + 1;
      if (marker !== null && start === 0) throw unknownMarker(marker);
      const end = start + limitOf(core, request);
      const hypervisors_links = nextLinks(request, nextQuery(query, ids[end - 1] ?? ''));
      return {
        rows: views.slice(start, end),
        links: end < ids.length ? { hypervisors_links } : {},
      };
    }
    if (query.has('limit') || query.has('marker'))
      throw refused(
        'Paging is not supported with hypervisor_hostname_pattern. Omit limit and marker.',
      );
    const matching = views.filter(({ row }) => row.name.includes(pattern));
    if (matching.length === 0) throw missing(`No hypervisor matching '${pattern}' could be found.`);
    return { rows: matching, links: {} };
  };
  const answer = async (request: Request, view: (of: HostView) => View | Promise<View>) => {
    const { rows, links } = await list(request);
    const hypervisors = await Promise.all(
      rows.map(async (of) => ({ ...(await view(of)), ...(await servers(request, of.row)) })),
    );
    return { body: { hypervisors, ...links } };
  };
  const servers = async (request: Request, row: HostRow) => {
    if (request.minor < 53 || request.query.get('with_servers') !== 'true') return {};
    return { servers: await serversOn(core, row.name) };
  };
  const show = async (request: Request) => {
    const id = parameter(request, 'hypervisor_id');
    const view = (await hostViews(core, core.db)).find(
      ({ row }) => String(idOf(request, row.id)) === id,
    );
    if (view === undefined) throw missing(`Hypervisor with ID '${id}' could not be found.`);
    return view;
  };
  return [
    compute.get('/os-hypervisors', {
      policy: policy('list'),
      handle: (request) => answer(request, ({ row }) => summary(core, request, row)),
    }),
    compute.get('/os-hypervisors/detail', {
      policy: policy('list'),
      handle: (request) => answer(request, (view) => detail(core, request, view)),
    }),
    compute.get('/os-hypervisors/statistics', {
      policy: policy('list'),
      versions: { until: '2.87' },
      handle: async () => {
        const hosts = await hostViews(core, core.db);
        const views = await Promise.all(hosts.map((view) => figures(core, view)));
        const total: Record<string, number> = { count: views.length };
        for (const view of views)
          for (const [name, value] of Object.entries(view))
            total[name] = (total[name] ?? 0) + value;
        return { body: { hypervisor_statistics: total } };
      },
    }),
    compute.get('/os-hypervisors/:hypervisor_id', {
      policy: policy('show'),
      handle: async (request) => {
        const view = await show(request);
        return {
          body: {
            hypervisor: {
              ...(await detail(core, request, view)),
              ...(await servers(request, view.row)),
            },
          },
        };
      },
    }),
    compute.get('/os-hypervisors/:hypervisor_id/uptime', {
      policy: policy('show'),
      versions: { until: '2.87' },
      handle: async (request) => {
        const { row } = await show(request);
        const uptime = uptimeOf(core, row);
        return { body: { hypervisor: { ...summary(core, request, row), uptime } } };
      },
    }),
  ];
}

export async function serversOn(core: ComputeCore, host: string): Promise<View[]> {
  const rows = await core.db
    .selectFrom('compute_server')
    .select(['id', 'name'])
    .where('host', '=', host)
    .where('deleted_at_us', 'is', null)
    .execute();
  return rows.map(({ id, name }) => ({ uuid: id, name }));
}

export function summary(core: ComputeCore, request: Request, row: HostRow): View {
  return {
    id: idOf(request, row.id),
    hypervisor_hostname: row.name,
    state: isUp(core, row) ? 'up' : 'down',
    status: row.disabled === 1 ? 'disabled' : 'enabled',
  };
}

async function figures(core: ComputeCore, view: HostView) {
  const { row, used, inventories } = view;
  const running = await serversOn(core, row.name);
  const memory = (used.MEMORY_MB ?? 0) + (inventories.MEMORY_MB?.reserved ?? 0);
  const disk = used.DISK_GB ?? 0;
  return {
    vcpus: row.vcpus,
    vcpus_used: used.VCPU ?? 0,
    memory_mb: row.memory_mib,
    memory_mb_used: memory,
    free_ram_mb: row.memory_mib - memory,
    local_gb: row.disk_gib,
    local_gb_used: disk,
    free_disk_gb: row.disk_gib - disk,
    disk_available_least: row.disk_gib - disk,
    current_workload: 0,
    running_vms: running.length,
  };
}

async function detail(core: ComputeCore, request: Request, view: HostView): Promise<View> {
  const { row } = view;
  // A bare-metal node has no address of its own, and is managed from the controller.
  const { cpu, capabilities, address = '127.0.0.1' } = hostReport(row);
  const info = {
    arch: cpu.arch,
    model: cpu.model,
    vendor: cpu.vendor,
    accelerator: cpu.accelerator,
    features: capabilities?.fullCpu.features ?? [],
    topology: { cores: row.vcpus, threads: 1, sockets: 1 },
  };
  return {
    ...summary(core, request, row),
    hypervisor_type: row.type,
    hypervisor_version: row.version,
    host_ip: address,
    service: {
      id: idOf(request, row.id),
      host: row.name,
      disabled_reason: row.disabled_reason,
    },
    ...(request.minor >= 88
      ? { uptime: uptimeOf(core, row) }
      : {
          ...(await figures(core, view)),
          cpu_info: request.minor >= 28 ? info : JSON.stringify(info),
        }),
  };
}

function uptimeOf(core: ComputeCore, row: HostRow): string {
  const seconds = Math.floor((core.clock.nowUs() - row.created_at_us) / 1_000_000);
  const [days, hours, minutes] = [
    Math.floor(seconds / 86_400),
    Math.floor(seconds / 3600) % 24,
    Math.floor(seconds / 60) % 60,
  ];
  return `up ${days} days, ${hours}:${String(minutes).padStart(2, '0')}`;
}

/** Lists the controller under the names of Nova's services, which monitoring tools expect. */
const central = ['nova-scheduler', 'nova-conductor'].map((binary, at) => ({
  id: `70696c65-7573-4e6f-8661-00000000000${at + 1}`,
  binary,
}));

function serviceRoutes(core: ComputeCore): Route<ComputeCaller>[] {
  const centralView = (request: Request, { id, binary }: (typeof central)[number]): View => ({
    id: idOf(request, id),
    binary,
    host: 'controller',
    zone: 'internal',
    status: 'enabled',
    state: 'up',
    disabled_reason: null,
    updated_at: fields.microsTimestamp(core.clock.nowUs()),
    ...(request.minor >= 11 ? { forced_down: false } : {}),
  });
  const all = () => hostViews(core, core.db);
  const view = (request: Request, { row, zone }: HostView): View => ({
    id: idOf(request, row.id),
    binary: 'nova-compute',
    host: row.name,
    zone,
    status: row.disabled === 1 ? 'disabled' : 'enabled',
    state: isUp(core, row) ? 'up' : 'down',
    updated_at: fields.microsTimestamp(row.seen_at_us),
    disabled_reason: row.disabled_reason,
    ...(request.minor >= 11 ? { forced_down: row.forced_down === 1 } : {}),
  });
  const write = async (name: string, set: Partial<HostRow>) => {
    const done = await core.db
      .updateTable('compute_host')
      .set((column) => ({ ...set, generation: column('generation', '+', 1) }))
      .where('name', '=', name)
      .executeTakeFirst();
    if (done.numUpdatedRows !== 1n)
      throw missing(`Could not find binary nova-compute on host ${name.slice(0, 255)}.`);
  };
  const byId = async (request: Request) => {
    const id = parameter(request, 'service_id');
    const view = (await all()).find(({ row }) => String(idOf(request, row.id)) === id);
    const other = central.find((one) => String(idOf(request, one.id)) === id);
    if (other !== undefined)
      throw refused(
        `The ${other.binary} service is part of the controller and cannot be changed. Choose a nova-compute service.`,
      );
    if (view === undefined) throw missing(`Service ${id} not found.`);
    return view;
  };
  const older = fields.object({
    host: fields.name,
    binary: fields.name,
    disabled_reason: Type.Optional(Type.String({ minLength: 1, maxLength: 255 })),
    forced_down: Type.Optional(fields.flag),
  });
  return [
    compute.get('/os-services', {
      policy: 'os_compute_api:os-services:list',
      handle: async (request) => {
        const { query } = request;
        const services = [
          ...central.map((one) => centralView(request, one)),
          ...(await all()).map((one) => view(request, one)),
        ].filter((one) =>
          ['host', 'binary'].every((name) => (query.get(name) ?? one[name]) === one[name]),
        );
        return { body: { services } };
      },
    }),
    compute.put('/os-services/:service_id', {
      policy: 'os_compute_api:os-services:update',
      body: Type.Union([
        older,
        fields.object({
          status: Type.Optional(Type.Enum(['enabled', 'disabled'])),
          disabled_reason: Type.Optional(Type.String({ minLength: 1, maxLength: 255 })),
          forced_down: Type.Optional(fields.flag),
        }),
      ]),
      handle: async (request) => {
        const body = request.body as Record<string, unknown>;
        if (request.minor < 53) return olderUpdate(request, body, write);
        const { row } = await byId(request);
        const reason = body.disabled_reason;
        if (reason !== undefined && body.status !== 'disabled')
          throw refused('Specifying disabled_reason requires that status is disabled.');
        await write(row.name, {
          ...(body.status === undefined
            ? {}
            : {
                disabled: body.status === 'disabled' ? 1 : 0,
                disabled_reason: (reason as string) ?? null,
              }),
          ...(body.forced_down === undefined ? {} : { forced_down: body.forced_down ? 1 : 0 }),
        });
        return { body: { service: view(request, await byId(request)) } };
      },
    }),
    compute.delete('/os-services/:service_id', {
      policy: 'os_compute_api:os-services:delete',
      handle: async (request) => {
        const { row } = await byId(request);
        if ((await serversOn(core, row.name)).length > 0 || isUp(core, row))
          throw conflicting(
            'Unable to delete compute service that is hosting instances or up. Migrate or delete its servers, and stop the host first.',
          );
        await core.change((transaction) => removeHost(transaction, row.id));
        return { status: 204 };
      },
    }),
  ];
}

/** The host's child providers become roots. */
export async function removeHost(transaction: Tx, id: string): Promise<void> {
  await deleteRows(transaction, 'compute_host', { id });
  await deleteProviderRows(transaction, id);
  await updateRows(transaction, 'compute_provider', { parent_id: id }, { parent_id: null });
}

async function olderUpdate(
  request: Request,
  body: Record<string, unknown>,
  write: (name: string, set: Partial<HostRow>) => Promise<void>,
) {
  const action = parameter(request, 'service_id');
  const [host, binary] = [String(body.host), String(body.binary)];
  const reason = body.disabled_reason === undefined ? null : String(body.disabled_reason);
  const sets: Readonly<Record<string, Partial<HostRow>>> = {
    enable: { disabled: 0, disabled_reason: null },
    disable: { disabled: 1, disabled_reason: null },
    'disable-log-reason': { disabled: 1, disabled_reason: reason },
    ...(request.minor >= 11 ? { 'force-down': { forced_down: body.forced_down ? 1 : 0 } } : {}),
  };
  const set = Object.hasOwn(sets, action) ? sets[action] : undefined;
  if (set === undefined) throw missing('Unknown action');
  if (binary !== 'nova-compute') throw missing(`Could not find binary ${binary} on host ${host}.`);
  await write(host, set);
  const status = action === 'enable' ? 'enabled' : 'disabled';
  return {
    body: {
      service: {
        host,
        binary,
        ...(action === 'force-down' ? { forced_down: set.forced_down === 1 } : { status }),
        ...(action === 'disable-log-reason' ? { disabled_reason: reason } : {}),
      },
    },
  };
}

function zoneRoutes(core: ComputeCore): Route<ComputeCaller>[] {
  const zones = async () => {
    const byZone = Map.groupBy(await hostViews(core, core.db), ({ zone }) => zone);
    return [...byZone];
  };
  const works = ({ row }: HostView) => row.disabled === 0 && isUp(core, row);
  const internal = () => {
    const updated_at = fields.microsTimestamp(core.clock.nowUs());
    const services = central.map(({ binary }) => [
      binary,
      { active: true, available: true, updated_at },
    ]);
    return {
      zoneName: 'internal',
      zoneState: { available: true },
      hosts: { controller: Object.fromEntries(services) },
    };
  };
  return [
    compute.get('/os-availability-zone', {
      policy: 'os_compute_api:os-availability-zone:list',
      handle: async () => ({
        body: {
          availabilityZoneInfo: (await zones()).map(([zoneName, hosts]) => ({
            zoneName,
            zoneState: { available: hosts.some(works) },
            hosts: null,
          })),
        },
      }),
    }),
    compute.get('/os-availability-zone/detail', {
      policy: 'os_compute_api:os-availability-zone:detail',
      handle: async () => {
        const own = (await zones()).map(([zoneName, hosts]) => ({
          zoneName,
          zoneState: { available: hosts.some(works) },
          hosts: Object.fromEntries(
            hosts.map((host) => [
              host.row.name,
              {
                'nova-compute': {
                  active: host.row.disabled === 0,
                  available: isUp(core, host.row),
                  updated_at: fields.microsTimestamp(host.row.seen_at_us),
                },
              },
            ]),
          ),
        }));
        return { body: { availabilityZoneInfo: [internal(), ...own] } };
      },
    }),
  ];
}
