/** The filters of an image listing, as SQL conditions. */
import { type RawBuilder, sql } from 'kysely';
import { parseIsoTime } from '#common';
import { invalid } from '../failures.ts';
import { statusOf } from './records.ts';
import { visibilities } from './schema.ts';

type Condition = RawBuilder<boolean>;

const others = new Set(['limit', 'marker', 'sort', 'sort_key', 'sort_dir', 'member_status', 'tag']);

const textColumns = new Set(['name', 'id', 'container_format', 'disk_format', 'status']);
const numbers = new Set(['size', 'min_disk', 'min_ram', 'virtual_size']);
const times = new Set(['created_at', 'updated_at']);
const plain = new Set(['owner', 'checksum', 'os_hash_value', 'visibility']);
const flags = new Set(['protected', 'os_hidden']);

export function filtersOf(query: URLSearchParams, nowUs: number): Condition[] {
  const conditions = query
    .getAll('tag')
    .map(
      (tag) =>
        sql<boolean>`exists (select 1 from image_tag where image_tag.image_id = image_image.id and image_tag.value = ${tag.trim()})`,
    );
  // As in Glance, the last value of a repeated parameter applies.
  for (const [name, value] of new Map(query)) {
    const condition = others.has(name) ? undefined : filterOf(name, value, nowUs);
    if (condition !== undefined) conditions.push(condition);
  }
  if (!query.has('os_hidden')) conditions.push(sql<boolean>`image_image.os_hidden = 0`);
  return conditions;
}

function filterOf(name: string, value: string, nowUs: number): Condition | undefined {
  if (name === 'changes-since')
    throw invalid('The "changes-since" filter is no longer available on v2.');
  if (name === 'visibility') return visibilityFilter(value);
  if (name === 'name~') return partFilter(value.toLowerCase());
  if (flags.has(name)) return flagFilter(name, value);
  if (textColumns.has(name)) return textFilter(name, value, nowUs);
  if (times.has(name)) return timeFilter(name, value);
  const bound = /^(.*)_(min|max)$/.exec(name);
  if (bound !== null && numbers.has(bound[1] ?? ''))
    return rangeFilter(bound[1] ?? '', bound[2] ?? '', value);
  // Any other name filters by a property.
  const column = () => sql.ref(`image_image.${name}`);
  if (numbers.has(name)) return sql<boolean>`${column()} = ${wholeNumber(value)}`;
  if (plain.has(name)) return sql<boolean>`${column()} = ${value}`;
  if (name === 'os_hash_algo')
    return sql<boolean>`(image_image.os_hash_value is not null and ${value} = 'sha512')`;
  return sql<boolean>`exists (select 1 from image_property where image_property.image_id = image_image.id
    and image_property.name = ${name} and image_property.value = ${value})`;
}

/** A case-insensitive substring match, as in Cinder. `like` would interpret wildcards. */
const partFilter = (part: string): Condition =>
  sql<boolean>`replace(lower(image_image.name), ${part}, '') <> lower(image_image.name)`;

function visibilityFilter(value: string): Condition | undefined {
  if (value === 'all') return undefined;
  if (!visibilities.includes(value))
    throw invalid(`Invalid visibility value: ${value.slice(0, 64)}`);
  return sql<boolean>`image_image.visibility = ${value}`;
}

function flagFilter(name: string, value: string): Condition {
  const literal = name === 'os_hidden' ? value.toLowerCase() : value;
  if (literal !== 'true' && literal !== 'false')
    throw invalid(
      `Invalid value '${value.slice(0, 64)}' for '${name}' filter. Valid values are 'true' or 'false'.`,
    );
  return sql<boolean>`${sql.ref(`image_image.${name}`)} = ${literal === 'true' ? 1 : 0}`;
}

function textFilter(name: string, text: string, nowUs: number): Condition {
  const column = name === 'status' ? statusOf(nowUs) : sql.ref(`image_image.${name}`);
  const { operator, value } = splitOperator(text);
  if (operator === 'eq') return sql<boolean>`(${column}) = ${value}`;
  if (operator !== 'in') throw invalid(`Unable to filter by unknown operator '${operator}'.`);
  const values = splitQuoted(value);
  if (values.length > 1_000)
    throw invalid('An image filter has too many values. Split the query into several requests.');
  return sql<boolean>`(${column}) in (${sql.join(values)})`;
}

const operators = new Set(['in', 'eq', 'neq', 'gt', 'gte', 'lt', 'lte']);

/** Splits `in:a,b`. An unknown prefix, as in `host:x`, is part of the value. */
function splitOperator(text: string): { operator: string; value: string } {
  const colon = text.indexOf(':');
  const operator = text.slice(0, Math.max(colon, 0));
  if (colon > 0 && operators.has(operator)) return { operator, value: text.slice(colon + 1) };
  return { operator: 'eq', value: text };
}

/** Splits at commas. A value in double quotes may contain commas, and `\"` for a quote. */
export function splitQuoted(text: string): string[] {
  const values: string[] = [];
  const pattern = /(?:"((?:[^"\\]|\\.)*)"|([^",]*))(,|$)/y;
  for (let at = 0; at <= text.length;) {
    pattern.lastIndex = at;
    const match = pattern.exec(text);
    if (match === null)
      throw invalid(
        `Invalid filter value ${text.slice(0, 255)}. The quote is not closed or misplaced.`,
      );
    values.push(match[1] === undefined ? (match[2] ?? '') : match[1].replace(/\\(.)/g, '$1'));
    at = pattern.lastIndex;
    if (match[3] === '') break;
  }
  return values;
}

const comparisons: Readonly<Record<string, string>> = {
  eq: '=',
  neq: '<>',
  gt: '>',
  gte: '>=',
  lt: '<',
  lte: '<=',
};

function timeFilter(name: string, text: string): Condition {
  const colon = /^([a-z]{2,3}):(?=\d)/.exec(text);
  const operator = colon?.[1] ?? 'eq';
  const comparison = Object.hasOwn(comparisons, operator) ? comparisons[operator] : undefined;
  if (comparison === undefined)
    throw invalid(`Unable to filter by unknown operator '${operator}'.`);
  const us = parseIsoTime(text.slice(colon?.[0].length ?? 0));
  if (us === undefined)
    throw invalid(`Bad "${name}" query filter format. Use ISO 8601 DateTime notation.`);
  // Clients see times truncated to seconds, so the comparison truncates too.
  const seconds = sql`(${sql.ref(`image_image.${name}_us`)} / 1000000)`;
  return sql<boolean>`${seconds} ${sql.raw(comparison)} ${Math.floor(us / 1_000_000)}`;
}

function rangeFilter(column: string, side: string, value: string): Condition {
  const compare = sql.raw(side === 'min' ? '>=' : '<=');
  return sql<boolean>`${sql.ref(`image_image.${column}`)} ${compare} ${wholeNumber(value)}`;
}

function wholeNumber(value: string): number {
  const number = /^-?\d{1,15}$/.test(value.trim()) ? Number(value) : Number.NaN;
  if (Number.isNaN(number)) throw invalid('Unable to filter on a range with a non-numeric value.');
  return number;
}
