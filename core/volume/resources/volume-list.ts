/** Volume listings and their filters. */
import { type RawBuilder, sql } from 'kysely';
import { parseIsoTime } from '#common';
import { callerOf, flagOf, type Request } from '../caller.ts';
import type { VolumeCore } from '../core.ts';
import { volumeFailure } from '../failures.ts';
import * as fields from '../fields.ts';
import { listRows, type Page } from '../listing.ts';
import { withConnections } from '../status/connected.ts';
import { atLeast } from '../versions.ts';
import { readVolumeDetails, type VolumeDetails } from '../volume-details.ts';

const attributes = ['name', 'display_name', 'size', 'availability_zone', 'user_id'];
const filters = [...attributes, 'id', 'snapshot_id', 'source_volid'];

export function listVolumes(core: VolumeCore, request: Request): Promise<Page<VolumeDetails>> {
  const matches = computedFilter(request);
  return listRows(core, request, 'volume', {
    filters: atLeast(request, 'groupFilter') ? [...filters, 'group_id'] : filters,
    sortKeys: [...attributes, 'updated_at', 'bootable'],
    where: columnFilters(request),
    keep: async (batch) =>
      (await withConnections(core, await readVolumeDetails(core.db, batch)))
        .filter(matches)
        .map((one) => ({ ...one, id: one.row.id })),
  });
}

/** The filters that run in SQL: flags and times. */
function columnFilters(request: Request): RawBuilder<boolean>[] {
  const { query } = request;
  const conditions: RawBuilder<boolean>[] = [];
  const bootable = query.get('bootable');
  if (bootable !== null) {
    const flag =
      request.version.minor >= 2 ? flagOf(bootable, 'bootable') : !/^(false)$/i.test(bootable);
    conditions.push(sql<boolean>`bootable = ${flag ? 1 : 0}`);
  }
  if (query.has('multiattach'))
    conditions.push(
      sql<boolean>`multiattach = ${flagOf(query.get('multiattach'), 'multiattach') ? 1 : 0}`,
    );
  if (request.version.minor >= 60) {
    for (const name of ['created_at', 'updated_at'])
      conditions.push(...timeFilters(`${name}_us`, query.get(name), name));
  }
  if (request.version.minor >= 65 && !flagOf(query.get('consumes_quota'), 'consumes_quota', true))
    conditions.push(sql<boolean>`1 = 0`);
  return conditions;
}

const operators: Readonly<Record<string, string>> = {
  gt: '>',
  gte: '>=',
  eq: '=',
  neq: '<>',
  lt: '<',
  lte: '<=',
};

/** Parses filters such as `gt:2026-01-01T00:00:00,lt:…`. */
export function timeFilters(
  column: string,
  text: string | null,
  name: string,
): RawBuilder<boolean>[] {
  if (text === null) return [];
  return text.split(',').map((part) => {
    const colon = part.indexOf(':');
    const operator = part.slice(0, colon);
    const time = part.slice(colon + 1);
    const symbol = Object.hasOwn(operators, operator) ? operators[operator] : undefined;
    if (colon < 0 || symbol === undefined)
      throw volumeFailure('refused', { why: `Invalid ${operator.slice(0, 32)} operator` });
    const us = parseIsoTime(time);
    if (us === undefined) throw volumeFailure('refused', { why: `Invalid ${name} value` });
    return sql<boolean>`${sql.ref(column)} ${sql.raw(symbol)} ${us}`;
  });
}

/** The filters on computed values: status, type, metadata and host. */
function computedFilter(request: Request): (details: VolumeDetails) => boolean {
  const { query } = request;
  const tests: ((details: VolumeDetails) => boolean)[] = [];
  const status = query.get('status');
  if (status !== null) tests.push((details) => details.status === status);
  // Restorable volumes are listed only on request.
  else tests.push((details) => details.status !== 'deleted');
  const type = query.get('volume_type') ?? query.get('volume_type_id');
  if (type !== null) tests.push(({ row, type: of }) => row.type_id === type || of?.name === type);
  for (const [name, column] of [
    ['metadata', 'metadata_json'],
    ['glance_metadata', 'image_metadata_json'],
  ] as const) {
    const text = query.get(name);
    if (text === null || (name !== 'metadata' && !atLeast(request, 'imageMetadataFilter')))
      continue;
    const pairs = Object.entries(fields.parseDictionary(text));
    tests.push(({ row }) => {
      const present = fields.parseMap(row[column]);
      return pairs.every(([key, value]) => present[key] === value);
    });
  }
  const encrypted = query.get('encrypted');
  if (encrypted !== null && callerOf(request).isAdmin) {
    const flag = flagOf(encrypted, 'encrypted');
    tests.push(({ row }) => (row.encryption_key_id !== null) === flag);
  }
  return (details) => tests.every((test) => test(details));
}
