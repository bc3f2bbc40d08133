/** `os-simple-tenant-usage`: resource hours by project and server. */

import { parseIsoTime } from '#common';
import { type Route, wholeNumber } from '#core/api';
import type { UsageSpan } from '#core/usage';
import { type ComputeCaller, compute, parameter, type Request } from '../caller.ts';
import type { ComputeCore } from '../core.ts';
import { refused } from '../failures.ts';
import * as fields from '../fields.ts';
import { parseFlavor } from '../guests/flavor-spec.ts';
import { vmState } from '../status.ts';
import type { ServerRow } from '../tables.ts';
import { pageOf } from './pages.ts';
import type { View } from './servers/server-views.ts';

interface Period {
  readonly from: number;
  readonly to: number;
  readonly now: number;
}

export function usageRoutes(core: ComputeCore): Route<ComputeCaller>[] {
  const policy = (name: string) => `os_compute_api:os-simple-tenant-usage:${name}`;
  return [
    compute.get('/os-simple-tenant-usage', {
      policy: policy('list'),
      handle: async (request) => {
        const period = periodIn(core, request);
        const { rows, links } = await serversIn(core, request, period);
        const detailed = request.query.get('detailed') === '1';
        const spans = await core.usageOf(rows.map(({ id }) => id));
        const tenant_usages = [...Map.groupBy(rows, (row) => row.project_id)].map(
          ([project, list]) => projectUsage(project, list, spans, { ...period, detailed }),
        );
        return { body: { tenant_usages, ...links } };
      },
    }),
    compute.get('/os-simple-tenant-usage/:project_id', {
      policy: policy('show'),
      target: (request) => ({ project_id: parameter(request, 'project_id') }),
      handle: async (request) => {
        const period = periodIn(core, request);
        const project = parameter(request, 'project_id');
        const { rows, links } = await serversIn(core, request, period, project);
        const spans = await core.usageOf(rows.map(({ id }) => id));
        const tenant_usage =
          rows.length === 0
            ? {}
            : projectUsage(project, rows, spans, { ...period, detailed: true });
        return { body: { tenant_usage, ...links } };
      },
    }),
  ];
}

function periodIn(core: ComputeCore, request: Request): Period {
  const now = core.clock.nowUs();
  const at = (name: string) => {
    const text = request.query.get(name);
    if (text === null) return now;
    const us = parseIsoTime(text);
    if (us === undefined) throw refused(`Datetime is in invalid format: ${text.slice(0, 64)}`);
    return us;
  };
  const [from, to] = [at('start'), at('end')];
  if (from > to)
    throw refused('Invalid start time. The start time cannot occur after the end time.');
  return { from, to, now };
}

/** Ordered by project first: clients take the marker from the last project's last server. */
function serversIn(core: ComputeCore, request: Request, { from, to }: Period, project?: string) {
  let select = core.db
    .selectFrom('compute_server')
    .selectAll()
    .where('launched_at_us', 'is not', null)
    .where('launched_at_us', '<=', to)
    .where((where) =>
      where.or([where('deleted_at_us', 'is', null), where('deleted_at_us', '>=', from)]),
    );
  if (project !== undefined) select = select.where('project_id', '=', project);
  if (request.minor >= 40)
    wholeNumber(request.query.get('limit'), (text) => refused(`limit must be an integer: ${text}`));
  return pageOf(core, request, select, {
    order: ['project_id', 'id'].map((column) => [column, 'asc']),
    markerAmong: core.db.selectFrom('compute_server'),
    linksFullPage: true,
    links: project === undefined ? 'tenant_usages_links' : 'tenant_usage_links',
    since: 40,
  });
}

const hourUs = 3_600_000_000;

type Spans = ReadonlyMap<string, readonly UsageSpan[]>;

interface Size {
  readonly vcpus: number;
  readonly memory: number;
  readonly gb: number;
}

/** The time at each size in the period. Time before the first record has that record's size. */
function piecesOf(
  row: ServerRow,
  spans: readonly UsageSpan[],
  { start, end }: { readonly start: number; readonly end: number },
): { readonly us: number; readonly size: Size }[] {
  if (spans.length === 0) return [{ us: Math.max(0, end - start), size: sizeOfFlavor(row) }];
  return spans.map(({ facts, fromUs, toUs = Number.MAX_SAFE_INTEGER }, at) => {
    const from = Math.max(start, at === 0 ? 0 : fromUs);
    const number = (name: string) => Number(facts[name] ?? 0);
    return {
      us: Math.max(0, Math.min(end, toUs) - from),
      size: {
        vcpus: number('vcpus'),
        memory: number('memory_mib'),
        gb: number('disk_gib') + number('ephemeral_gib'),
      },
    };
  });
}

function sizeOfFlavor(row: ServerRow): Size {
  const { vcpus, memoryMib: memory, diskGib, ephemeralGib } = parseFlavor(row.flavor_json);
  return { vcpus, memory, gb: diskGib + ephemeralGib };
}

function projectUsage(
  project: string,
  rows: readonly ServerRow[],
  spans: Spans,
  { from, to, now, detailed }: Period & { readonly detailed: boolean },
): View {
  const servers = rows.map((row) => {
    const flavor = parseFlavor(row.flavor_json);
    const launched = row.launched_at_us ?? row.created_at_us;
    const start = Math.max(launched, from);
    const end = Math.min(row.deleted_at_us ?? now, to);
    const hours = Math.max(0, end - start) / hourUs;
    const { gb } = sizeOfFlavor(row);
    const pieces = piecesOf(row, spans.get(row.id) ?? [], { start, end });
    return { row, flavor, hours, gb, launched, pieces };
  });
  const total = (of: (size: Size) => number) =>
    servers
      .flatMap(({ pieces }) => pieces)
      .reduce((sum, { us, size }) => sum + (us / hourUs) * of(size), 0);
  return {
    tenant_id: project,
    total_hours: total(() => 1),
    total_vcpus_usage: total(({ vcpus }) => vcpus),
    total_memory_mb_usage: total(({ memory }) => memory),
    total_local_gb_usage: total(({ gb }) => gb),
    start: fields.microsTimestamp(from),
    stop: fields.microsTimestamp(to),
    ...(detailed
      ? {
          server_usages: servers.map(({ row, flavor, hours, gb, launched }) => ({
            instance_id: row.id,
            name: row.name,
            hours,
            flavor: flavor.name,
            memory_mb: flavor.memoryMib,
            vcpus: flavor.vcpus,
            local_gb: gb,
            tenant_id: project,
            started_at: fields.microsTimestamp(launched),
            ended_at: fields.microsTimestamp(row.deleted_at_us),
            state: row.deleted_at_us === null ? vmState(row) : 'terminated',
            uptime: Math.floor(((row.deleted_at_us ?? now) - launched) / 1_000_000),
          })),
        }
      : {}),
  };
}
