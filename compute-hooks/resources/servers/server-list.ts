/** Lists servers: filters in SQL, then by derived values, and reads only the page in full. */
import { type Page, readPage, type Sort, tagFilter, wholeNumber } from '#core/api';
import { callerOf, flagOf, type Request } from '../../caller.ts';
import type { ComputeCore } from '../../core.ts';
import { computeFailure, refused } from '../../failures.ts';
import { microsTimestamp, parseList } from '../../fields.ts';
import { isStatus, powerState, serverStatus, taskState, vmState } from '../../status.ts';
import type { ServerRow } from '../../tables.ts';
import { unknownMarker } from '../pages.ts';
import { changesIn } from '../time-filter.ts';

const slim = [
  'id',
  'name',
  'project_id',
  'user_id',
  'tags_json',
  'locked_by',
  'made',
  'operation_id',
  'operation_kind',
  'failure',
  'power',
  'mode',
  'deleted_at_us',
  'created_at_us',
  'launched_at_us',
  'hostname',
  'description',
  'config_drive',
] as const;
type SlimRow = Pick<ServerRow, (typeof slim)[number]>;

const columns: Readonly<Record<string, keyof ServerRow>> = {
  image: 'image_id',
  flavor: 'flavor_id',
  host: 'host',
  node: 'host',
  user_id: 'user_id',
  reservation_id: 'reservation_id',
  uuid: 'id',
  availability_zone: 'zone',
  key_name: 'key_name',
  access_ip_v4: 'access_ip_v4',
  access_ip_v6: 'access_ip_v6',
  launch_index: 'launch_index',
};
/** Admin-only filters. As in Nova, they are ignored for other users. */
const adminFilters = new Set(['host', 'node', 'user_id', 'launch_index']);

const sortColumns: Readonly<Record<string, keyof ServerRow>> = {
  created_at: 'created_at_us',
  updated_at: 'updated_at_us',
  launched_at: 'launched_at_us',
  terminated_at: 'deleted_at_us',
  display_name: 'name',
  display_description: 'description',
  uuid: 'id',
  host: 'host',
  node: 'host',
  image_ref: 'image_id',
  instance_type_id: 'flavor_id',
  key_name: 'key_name',
  availability_zone: 'zone',
  project_id: 'project_id',
  user_id: 'user_id',
  config_drive: 'config_drive',
  access_ip_v4: 'access_ip_v4',
  access_ip_v6: 'access_ip_v6',
  launch_index: 'launch_index',
  vm_state: 'power',
  power_state: 'power',
  task_state: 'operation_kind',
  locked: 'locked_by',
};

export async function listServers(core: ComputeCore, request: Request): Promise<Page<ServerRow>> {
  const { query } = request;
  const { pageMax } = core.settings;
  const refuse = () => refused('limit must be a whole number and at least 0');
  const limit = Math.min(wholeNumber(query.get('limit'), refuse) ?? pageMax, pageMax);
  const hasAddress = await addressFilter(core, query);
  const { visible, matching } = slimQuery(core, request);
  const tests = derivedFilters(request);
  if (hasAddress !== undefined) tests.push(({ id }) => hasAddress(id));
  const { rows, next } = await readPage(matching, {
    query,
    limit,
    order: [...sortsOf(query), ['id', 'desc']],
    // As in Nova, a deleted server still serves as a marker.
    markerAmong: visible,
    unknownMarker,
    keep: (batch) => batch.filter((row) => tests.every((test) => test(row))),
  });
  const ids = rows.map(({ id }) => id);
  return { rows: await wholeRows(core, ids), next };
}

const oneQueryMax = 500;

async function wholeRows(core: ComputeCore, ids: readonly string[]): Promise<ServerRow[]> {
  const byId = new Map<string, ServerRow>();
  for (let from = 0; from < ids.length; from += oneQueryMax) {
    const rows = await core.db
      .selectFrom('compute_server')
      .selectAll()
      .where('id', 'in', ids.slice(from, from + oneQueryMax))
      .execute();
    for (const row of rows) byId.set(row.id, row);
  }
  return ids.flatMap((id) => byId.get(id) ?? []);
}

function slimQuery(core: ComputeCore, request: Request) {
  const { query } = request;
  const caller = callerOf(request);
  let select = core.db.selectFrom('compute_server').select(slim);
  // `all_tenants` without a value means true.
  const allTenants =
    query.get('all_tenants') === '' || flagOf(query.get('all_tenants'), 'all_tenants');
  const everywhere = caller.isAdmin && allTenants;
  const listing = /\/detail(\?|$)/.test(request.url) ? 'detail' : 'index';
  const action = `os_compute_api:servers:${listing}:get_all_tenants`;
  if (allTenants && !(caller.isAdmin && request.may(action)))
    throw computeFailure('forbidden-action', { action });
  const project = query.get('project_id') ?? query.get('tenant_id');
  if (!everywhere) select = select.where('project_id', '=', caller.projectId ?? '');
  else if (project !== null) select = select.where('project_id', '=', project);
  const visible = select;
  const deleted = caller.isAdmin && flagOf(query.get('deleted'), 'deleted', false);
  const { since, before } = changesIn(request);
  // As in Nova, a query for changes includes deleted servers.
  if (deleted) select = select.where('deleted_at_us', 'is not', null);
  else if (since === undefined && before === undefined)
    select = select.where('deleted_at_us', 'is', null);
  if (since !== undefined) select = select.where('updated_at_us', '>=', since);
  if (before !== undefined) select = select.where('updated_at_us', '<=', before);
  for (const [name, value] of query) {
    const column = Object.hasOwn(columns, name) ? columns[name] : undefined;
    if (column === undefined || (adminFilters.has(name) && !caller.isAdmin)) continue;
    select = select.where(column, '=', value.split('/').at(-1) ?? value);
  }
  return { visible, matching: select };
}

function sortsOf(query: URLSearchParams): Sort[] {
  const keys = query.getAll('sort_key');
  const directions = query.getAll('sort_dir');
  return (keys.length === 0 ? ['created_at'] : keys).map((key, at) => {
    const column = Object.hasOwn(sortColumns, key) ? sortColumns[key] : undefined;
    if (column === undefined)
      throw refused(`Invalid input for query parameters sort_key. Value: ${key.slice(0, 64)}.`);
    const direction = directions[at] ?? directions.at(-1) ?? 'desc';
    if (direction !== 'asc' && direction !== 'desc')
      throw refused('Unknown sort direction, must be asc or desc');
    return [column, direction];
  });
}

type RowFilter = (row: SlimRow) => boolean;

function derivedFilters(request: Request): RowFilter[] {
  const { query, minor } = request;
  const keep: RowFilter[] = [];
  const all = (name: string) => query.getAll(name);
  const statuses = all('status').map((value) => value.toUpperCase());
  if (statuses.length > 0) {
    if (minor >= 38 && !statuses.some(isStatus)) throw refused('Invalid status value');
    keep.push((row) => statuses.includes(serverStatus(row)));
  }
  keep.push(...widenedFilters(request));
  for (const name of ['name', 'description', 'hostname'] as const) {
    const value = query.get(name);
    if (value !== null) keep.push(matches(value, (row) => row[name] ?? ''));
  }
  // An extension borrowed from Cinder: `name~` matches a substring, ignoring case.
  const part = query.get('name~')?.toLowerCase();
  if (part !== undefined) keep.push(({ name }) => name.toLowerCase().includes(part));
  const vm = all('vm_state');
  if (vm.length > 0) keep.push((row) => vm.includes(vmState(row)));
  // As in Nova, soft-deleted servers are listed only on request.
  const isRequested = statuses.length + vm.length > 0 || query.has('deleted');
  if (!isRequested) keep.push((row) => row.mode !== 'soft-deleted' || row.deleted_at_us !== null);
  const tasks = all('task_state');
  if (tasks.length > 0) keep.push((row) => tasks.includes(taskState(row) ?? 'None'));
  const powers = all('power_state');
  if (powers.length > 0) keep.push((row) => powers.includes(String(powerState(row))));
  const hasTags = tagFilter((name) => query.get(name)?.split(',').filter(Boolean) ?? []);
  if (minor >= 26) keep.push((row) => hasTags(parseList(row.tags_json)));
  const locked = query.get('locked');
  if (minor >= 73 && locked !== null) {
    const expected = flagOf(locked, 'locked');
    keep.push((row) => (row.locked_by !== null) === expected);
  }
  return keep;
}

/** Filters that were admin-only before 2.83. */
function widenedFilters(request: Request): RowFilter[] {
  const { query, minor } = request;
  if (minor < 83 && !callerOf(request).isAdmin) return [];
  const keep: RowFilter[] = [];
  const drive = query.get('config_drive');
  if (drive !== null) {
    const expected = flagOf(drive, 'config_drive');
    keep.push((row) => (row.config_drive === 1) === expected);
  }
  // This filter treats every server's progress as 0.
  const progress = query.get('progress');
  if (progress !== null) keep.push(() => progress === '0');
  for (const [name, column] of [
    ['created_at', 'created_at_us'],
    ['launched_at', 'launched_at_us'],
    ['terminated_at', 'deleted_at_us'],
  ] as const) {
    const part = query.get(name)?.replace(' ', 'T').replace(/Z$/, '');
    if (part !== undefined)
      keep.push((row) => microsTimestamp(row[column])?.startsWith(part) === true);
  }
  return keep;
}

const patternMax = 255;

/** Supports only anchors, dots and stars, so a pattern cannot be slow. The rest is literal. */
function matches(pattern: string, text: (row: SlimRow) => string): RowFilter {
  if (pattern.length > patternMax)
    throw refused(`A server filter is too long. Use at most ${patternMax} characters`);
  const parts = /^(\^?)(.*?)(\$?)$/s.exec(pattern);
  const [, start = '', middle = '', end = ''] = parts ?? [];
  const pieces = middle.split(/\.\*/).map((piece) => piece.replaceAll('\\', ''));
  return (row) => containsInOrder(text(row), pieces, { start: start !== '', end: end !== '' });
}

function containsInOrder(
  text: string,
  pieces: readonly string[],
  anchored: { readonly start: boolean; readonly end: boolean },
): boolean {
  let at = 0;
  for (const [number, piece] of pieces.entries()) {
    const last = number === pieces.length - 1;
    if (number === 0 && anchored.start) {
      if (!text.startsWith(piece)) return false;
      at = piece.length;
      if (last && anchored.end) return text.length === at;
    } else if (last && anchored.end) {
      return text.length - piece.length >= at && text.endsWith(piece);
    } else {
      const index = text.indexOf(piece, at);
      if (index < 0) return false;
      at = index + piece.length;
    }
  }
  return true;
}

async function addressFilter(core: ComputeCore, query: URLSearchParams) {
  const expected = [query.get('ip'), query.get('ip6')].filter((value) => value !== null);
  if (expected.length === 0) return undefined;
  const servers = await core.db
    .selectFrom('compute_server')
    .select(['id', 'project_id'])
    .where('id', 'in', core.db.selectFrom('compute_port').select('server_id'))
    .execute();
  const ports = (await core.ports?.list({ servers })) ?? [];
  const having = new Set<string>();
  for (const port of ports)
    for (const ip of port.fixedIps)
      if (
        expected.every((part) =>
          ip.address.includes(part.replaceAll('\\', '').replace(/^\^|\$$/g, '')),
        )
      )
        having.add(port.deviceId);
  return (id: string) => having.has(id);
}
