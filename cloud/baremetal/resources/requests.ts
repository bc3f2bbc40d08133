/** Ironic's listings, field selection and JSON Patch, shared by all routes. */
import { type RawBuilder, type SelectQueryBuilder, sql } from 'kysely';
import Type, { type Static } from 'typebox';
import { isoSeconds } from '#common';
import {
  type ApiRequest,
  type Caller,
  callerOf,
  invalid,
  nextLinks,
  parameter,
  type Route,
  readFlag,
  readPage,
  routesFor,
} from '#core/api';
import { type BareMetalCore, type Db, getNode, type Tx } from '../core.ts';
import type { NodeRow } from '../tables.ts';
import type { Requester } from '../transitions.ts';

export const route = routesFor<Caller>();
export type Routes = Route<Caller>[];
export type Request = ApiRequest<Caller, unknown>;
export type View = Record<string, unknown>;

export const nodeOf = (db: Db, request: Request): Promise<NodeRow> =>
  getNode(db, parameter(request, 'node'));

export const changeNode = <T>(
  core: BareMetalCore,
  request: Request,
  work: (transaction: Tx, node: NodeRow) => Promise<T>,
): Promise<T> =>
  core.change(async (transaction) => work(transaction, await nodeOf(transaction, request)));

export function requesterOf(request: Request): Requester {
  const { userId, projectId } = callerOf(request);
  return { userId, projectId, requestId: request.requestId };
}

export const timeOf = (us: number | null): string | null =>
  us === null ? null : isoSeconds(us, '+00:00');

export const linksTo = (request: Request, path: string) => [
  { rel: 'self', href: `${request.baseUrl}/v1/${path}` },
];

export const flagOf = (value: unknown): boolean =>
  readFlag(value, false, (text) => invalid(`Invalid boolean ${text}. Use true or false.`));

export function selectFields(request: Request, view: View, byDefault?: readonly string[]): View {
  const names = request.query.get('fields')?.split(',') ?? byDefault;
  if (names === undefined) return view;
  const unknown = names.find((name) => !Object.hasOwn(view, name));
  if (unknown !== undefined)
    throw invalid(`Field "${unknown.slice(0, 64)}" is not valid. Remove it from fields.`);
  return Object.fromEntries([...names, 'links'].map((name) => [name, view[name]]));
}

export type Filter = (value: string) => RawBuilder<boolean> | Promise<RawBuilder<boolean>>;

export const equals = (column: string) => (value: string | number) =>
  sql<boolean>`${sql.ref(column)} = ${value}`;

export interface Listing<Row> {
  readonly name: string;
  readonly filters: Readonly<Record<string, Filter>>;
  readonly sortKeys: readonly string[];
  /** The fields of a listing without details. */
  readonly summary: readonly string[];
  view(request: Request, row: Row): View;
}

const limitMax = 1000;
const pagingArguments = ['limit', 'marker', 'sort_key', 'sort_dir', 'fields', 'detail'];

export async function list<DB, TB extends keyof DB, Row extends object>(
  request: Request,
  rows: SelectQueryBuilder<DB, TB, Row>,
  listing: Listing<Row>,
) {
  const { query } = request;
  const where: RawBuilder<boolean>[] = [];
  for (const [name, value] of query) {
    const filter = Object.hasOwn(listing.filters, name) ? listing.filters[name] : undefined;
    if (filter !== undefined) where.push(await filter(value));
    else if (!pagingArguments.includes(name))
      throw invalid(
        `Unsupported filter ${name.slice(0, 64)}. Use ${Object.keys(listing.filters).join(', ')}.`,
      );
  }
  const limit = Number(query.get('limit') ?? limitMax);
  if (!Number.isInteger(limit) || limit < 1) throw invalid('Limit must be a positive integer.');
  const key = query.get('sort_key') ?? 'created_at';
  const direction = query.get('sort_dir') ?? 'asc';
  if (!listing.sortKeys.includes(key) || (direction !== 'asc' && direction !== 'desc'))
    throw invalid(
      `Invalid sort order. Use asc or desc with one of ${listing.sortKeys.join(', ')}.`,
    );
  const page = await readPage(rows, {
    query,
    where,
    order: [
      [key.replace(/_at$/, '_at_us'), direction],
      ['uuid', direction],
    ],
    limit: Math.min(limit, limitMax),
    markerColumn: 'uuid',
    unknownMarker: () => invalid('The marker could not be found. Use the UUID of a listed item.'),
  });
  const isDetailed = flagOf(query.get('detail')) || /^[^?]*\/detail\/?(\?|$)/.test(request.url);
  const views = page.rows.map((row) =>
    selectFields(request, listing.view(request, row), isDetailed ? undefined : listing.summary),
  );
  return { body: { [listing.name]: views, next: nextLinks(request, page.next)[0]?.href } };
}

/** Its entries are checked by `applyNodePatch`, because a schema error would quote them. */
export const Patch = Type.Array(Type.Record(Type.String(), Type.Unknown()));
export const patchTypes = ['application/json', 'application/json-patch+json'];

const isDictionary = (value: unknown): value is View =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

/** RFC 6902's add, replace and remove, on objects. */
export function applyNodePatch(document: object, patch: Static<typeof Patch>): View {
  const result: View = structuredClone({ ...document });
  for (const { op, path, value } of patch) {
    const sets = (op === 'add' || op === 'replace') && value !== undefined;
    if (typeof path !== 'string' || !path.startsWith('/') || !(sets || op === 'remove'))
      throw invalid(
        'Invalid patch. Each entry needs a path, and the op remove, or add or replace with a value.',
      );
    const keys = path
      .slice(1)
      .split('/')
      .map((key) => key.replaceAll('~1', '/').replaceAll('~0', '~'));
    const last = keys.pop() ?? '';
    const parent = keys.reduce<unknown>(
      (at, key) => (isDictionary(at) && Object.hasOwn(at, key) ? at[key] : undefined),
      result,
    );
    const mustExist = op !== 'add' && keys.length > 0;
    if (
      !isDictionary(parent) ||
      last === '__proto__' ||
      (mustExist && !Object.hasOwn(parent, last))
    )
      throw invalid(`Couldn't apply patch: ${path.slice(0, 255)} does not exist. Check the path.`);
    if (sets) parent[last] = value;
    else delete parent[last];
  }
  return result;
}
