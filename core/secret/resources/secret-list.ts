/** Listing secrets: filters, sort keys and the caller's access lists. */
import { type ExpressionBuilder, sql } from 'kysely';
import { parseIsoTime } from '#common';
import { callerOf, projectOf, type Request } from '../caller.ts';
import type { SecretCore } from '../core.ts';
import { invalid } from '../failures.ts';
import { usersOf } from '../rows.ts';
import type { SecretTables } from '../tables.ts';

const sortColumns = {
  algorithm: 'algorithm',
  bit_length: 'bit_length',
  created: 'created_at_us',
  expiration: 'expires_at_us',
  mode: 'mode',
  name: 'name',
  secret_type: 'secret_type',
  updated: 'updated_at_us',
} as const;

const timeColumns = {
  created: 'created_at_us',
  updated: 'updated_at_us',
  expiration: 'expires_at_us',
} as const;

const comparisons = { gt: '>', gte: '>=', lt: '<', lte: '<=', eq: '=' } as const;
const badQuery = () => invalid('URI provided invalid query string parameters.');

type Build = ExpressionBuilder<SecretTables, 'secret'>;

export async function selectSecrets(core: SecretCore, request: Request) {
  const { query } = request;
  const conditions = timeConditions(query);
  const order = sortOf(query.get('sort'));
  const shared = await sharedIds(core, request);
  const matching = (build: Build) =>
    build.and([
      build.or([build('expires_at_us', 'is', null), build('expires_at_us', '>', core.nowUs())]),
      shared === undefined
        ? build('project_id', '=', projectOf(request))
        : shared.length === 0
          ? sql<boolean>`1 = 0`
          : build('id', 'in', [...shared]),
      ...equalities(query).map(([column, value]) => build(column, '=', value)),
      ...conditions.map(({ column, operator, us }) => build(column, operator, us)),
      ...partOfName(query),
    ]);
  return { rows: core.db.selectFrom('secret').selectAll().where(matching), order };
}

function equalities(query: URLSearchParams) {
  const named = [
    ['name', 'name'],
    ['alg', 'algorithm'],
    ['mode', 'mode'],
    ['secret_type', 'secret_type'],
  ] as const;
  const conditions: [
    'name' | 'algorithm' | 'mode' | 'secret_type' | 'bit_length',
    string | number,
  ][] = [];
  for (const [parameter, column] of named) {
    const value = query.get(parameter);
    if (value !== null && value !== '') conditions.push([column, value]);
  }
  // As in Barbican, a value that is not a number is ignored.
  const bits = query.get('bits') ?? '';
  if (/^[1-9]\d{0,5}$/.test(bits)) conditions.push(['bit_length', Number(bits)]);
  return conditions;
}

/** An extension as in Cinder: `name~=web` matches a case-insensitive substring. */
function partOfName(query: URLSearchParams) {
  const part = query.get('name~')?.toLowerCase();
  if (part === undefined || part === '') return [];
  const escaped = part.replace(/[\\%_]/g, (special) => `\\${special}`);
  return [sql<boolean>`lower(name) like ${`%${escaped}%`} escape '\\'`];
}

/** Parses filters such as `created=gt:2026-01-01T00:00:00,lt:…`. */
function timeConditions(query: URLSearchParams) {
  return Object.entries(timeColumns).flatMap(([parameter, column]) => {
    const input = query.get(parameter);
    if (input === null || input === '') return [];
    const seen = new Set<string>();
    return input.split(',').map((filter) => {
      const [, name = 'eq', text = ''] = /^(?:(gte|gt|lte|lt):)?(.*)$/.exec(filter) ?? [];
      const us = parseIsoTime(text);
      if (us === undefined || seen.has(name.slice(0, 2))) throw badQuery();
      seen.add(name.slice(0, 2));
      return { column, operator: comparisons[name as keyof typeof comparisons], us };
    });
  });
}

function sortOf(input: string | null) {
  if (input === null || input === '') return [];
  const seen = new Set<string>();
  return input.split(',').flatMap((part) => {
    const [key = '', direction = 'asc', ...rest] = part.split(':');
    const known = Object.hasOwn(sortColumns, key) || key === 'status';
    if (!known || seen.has(key) || rest.length > 0) throw badQuery();
    if (direction !== 'asc' && direction !== 'desc') throw badQuery();
    seen.add(key);
    // All listed secrets have the same status.
    if (key === 'status') return [];
    return [[sortColumns[key as keyof typeof sortColumns], direction] as const];
  });
}

/** With `acl_only=true`, the secrets of any project whose ACL names the caller. */
async function sharedIds(
  core: SecretCore,
  request: Request,
): Promise<readonly string[] | undefined> {
  if (request.query.get('acl_only')?.toLowerCase() !== 'true') return undefined;
  const { userId } = callerOf(request);
  const lists = await core.db
    .selectFrom('secret_acl')
    .selectAll()
    .where('users_json', 'like', `%"${userId.replaceAll(/[%\\]/g, '_')}"%`)
    .limit(10_000)
    .execute();
  return lists.filter((acl) => usersOf(acl).includes(userId)).map((acl) => acl.owner_id);
}
