/** Digests of identity's rows by partition, so that a comparison sends only what differs. */
import { hash } from 'node:crypto';
import { crc32 } from 'node:zlib';
import { addressOf, type Row, type RowChange } from './replicated-tables.ts';

/** By partition. An empty partition has no digest. */
export type Digests = ReadonlyMap<number, string>;

const partitionCount = 1_024;
/** Each region counts failed logins and inactivity by itself. */
const localColumns = new Set(['failed_count', 'failed_at_us', 'last_active_at_us']);

export const partitionOf = (change: RowChange): number => crc32(addressOf(change)) % partitionCount;

/** The columns that all regions agree on, in an order that no engine affects. */
export const contentOf = (row: Row | null): string =>
  JSON.stringify(
    Object.entries(row ?? {})
      .filter(([column]) => !localColumns.has(column))
      .sort(([one], [other]) => (one < other ? -1 : 1)),
  );

const digestOf = (lines: string[]): string =>
  hash('sha256', lines.sort().join('\n'), 'base64url').slice(0, 16);

const lineOf = ({ kind, row, version }: RowChange): string =>
  `${kind} ${contentOf(row)} ${JSON.stringify(version ?? null)}`;

export const digestsOf = (rows: readonly RowChange[]): Digests =>
  new Map(
    [...Map.groupBy(rows, partitionOf)].map(([at, some]) => [at, digestOf(some.map(lineOf))]),
  );

export const rootOf = (digests: Digests): string => digestOf([...digests.values()]);

export const differingPartitions = (one: Digests, other: Digests): number[] =>
  [...new Set([...one.keys(), ...other.keys()])].filter((at) => one.get(at) !== other.get(at));
