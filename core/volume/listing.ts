/** Cinder's listings: its filters, sort parameters, limits and errors. */
import { type RawBuilder, sql } from 'kysely';
import { type Page, readPage, type Sort, wholeNumber } from '#core/api';
import { callerOf, flagOf, type Request } from './caller.ts';
import type { VolumeCore } from './core.ts';
import { volumeFailure } from './failures.ts';
import type { VolumeTables } from './tables.ts';
import { atLeast } from './versions.ts';

export type { Page };

interface ListingRules {
  /** Compared exactly, or as a substring with `~` after the name. */
  readonly filters?: readonly string[];
  /** In addition to `id` and `created_at`. */
  readonly sortKeys: readonly string[];
  /** The table has no creation time, and sorts by name instead. */
  readonly undated?: true;
  /** The rows belong to no project. */
  readonly global?: true;
  /** With one of these parameters, an administrator needs no `all_tenants`. */
  readonly acrossProjects?: readonly string[];
  readonly where?: readonly RawBuilder<boolean>[];
}

/** The parameters whose columns have other names. */
const columns: Readonly<Record<string, string>> = {
  availability_zone: 'zone',
  consistencygroup_id: 'group_id',
  created_at: 'created_at_us',
  data_timestamp: 'data_at_us',
  display_name: 'name',
  group_type: 'group_type_id',
  instance_id: 'server_id',
  message_level: 'level',
  resource_uuid: 'resource_id',
  size: 'size_gib',
  updated_at: 'updated_at_us',
  volume_size: 'size_gib',
};

const refuse = (why: string) => volumeFailure('invalid-input', { why });

export function listRows<T extends keyof VolumeTables, R extends object = VolumeTables[T]>(
  { db, settings: { pageMax } }: VolumeCore,
  request: Request,
  table: T,
  rules: ListingRules & {
    readonly keep?: (batch: readonly VolumeTables[T][]) => readonly R[] | Promise<readonly R[]>;
  },
): Promise<Page<R>> {
  const { query } = request;
  const number = (name: string) =>
    wholeNumber(query.get(name) || null, () => refuse(`${name} must be an integer and at least 0`));
  const all = db.selectFrom(sql.table(table).as('listed')).selectAll().$castTo<VolumeTables[T]>();
  const project = rules.global ? null : projectIn(request, rules);
  return readPage(project === null ? all : all.where(sql<boolean>`project_id = ${project}`), {
    query,
    where: [...(rules.where ?? []), ...conditionsOf(request, rules)],
    order: orderOf(query, rules),
    limit: Math.min(number('limit') ?? pageMax, pageMax),
    offset: number('offset'),
    counted: atLeast(request, 'countedList') && flagOf(query.get('with_count'), 'with_count'),
    marker: query.get('marker') || null,
    unknownMarker: (id) => volumeFailure('not-found', { what: 'Marker', id: id.slice(0, 255) }),
    linksFullPage: true,
    keep: rules.keep,
  });
}

/** The caller's project. An administrator may request another project, or all projects (null). */
function projectIn(request: Request, { acrossProjects = [] }: ListingRules): string | null {
  const { isAdmin, projectId = '' } = callerOf(request);
  if (!isAdmin) return projectId;
  const { query } = request;
  const every =
    flagOf(query.get('all_tenants'), 'all_tenants') ||
    acrossProjects.some((name) => query.has(name));
  return every ? query.get('project_id') : projectId;
}

function conditionsOf(request: Request, { filters = [] }: ListingRules): RawBuilder<boolean>[] {
  return [...request.query].flatMap(([parameter, value]) => {
    const like = parameter.endsWith('~');
    const name = like ? parameter.slice(0, -1) : parameter;
    if (!filters.includes(name) || (like && !atLeast(request, 'likeFilter'))) return [];
    const column = sql.ref(columns[name] ?? name);
    if (!like) return sql<boolean>`${column} = ${value}`;
    const part = `%${value.replace(/[\\%_]/g, (special) => `\\${special}`)}%`;
    return sql<boolean>`${column} like ${part} escape '\\'`;
  });
}

function orderOf(query: URLSearchParams, { sortKeys, undated }: ListingRules): Sort[] {
  const legacy =
    query.has('sort_key') && `${query.get('sort_key')}:${query.get('sort_dir') ?? 'desc'}`;
  const text = query.get('sort') ?? (legacy || (undated ? 'name:asc' : 'created_at'));
  const sorts = text.split(',').map((part): Sort => {
    const [key = '', direction = 'desc'] = part.trim().split(':');
    if (!['id', 'created_at', ...sortKeys].includes(key))
      throw refuse(`Sort key supplied was not valid: ${key.slice(0, 64)}`);
    if (direction !== 'asc' && direction !== 'desc')
      throw refuse('Unknown sort direction, must be asc or desc');
    return [undated && key === 'created_at' ? 'name' : (columns[key] ?? key), direction];
  });
  return [...sorts, ['id', sorts.at(-1)?.[1] ?? 'asc']];
}
