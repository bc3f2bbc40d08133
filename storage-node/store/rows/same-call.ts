/** Memoizes values derived from a request's arguments, since replicas in one process receive the same objects in succession. */
import type { RowKey, RowWrite } from '#wire';
import { aggregateKey, partitionPrefix } from '../../index/keys.ts';
import { flagDeleted, type RecordFields, recordTypes, sumOf } from '../../log/record.ts';
import type { NamedKey } from './registers.ts';

let lastNamed: NamedKey | undefined;
let lastPrefix = '';
let lastWrite: { readonly write: RowWrite; readonly record: RecordFields } | undefined;

export function named(key: RowKey): NamedKey {
  const last = lastNamed;
  if (last?.key === key) return last;
  const { table, partition, hash } = key;
  const isSamePartition =
    last?.key.hash === hash && last.key.partition === partition && last.key.table === table;
  if (!isSamePartition) lastPrefix = partitionPrefix(table, partition, hash);
  const aggregate = isSamePartition ? last.aggregate : aggregateKey(lastPrefix);
  // `join` makes a flat string, which maps compare without a detour.
  lastNamed = { key, name: [lastPrefix, key.sort].join(''), aggregate };
  return lastNamed;
}

export function recordOf(write: RowWrite): RecordFields {
  if (lastWrite?.write === write) return lastWrite.record;
  const { key, body } = write;
  // The caller's buffer may be a slice of something large.
  const meta = Buffer.from(write.meta);
  const record = {
    type: recordTypes.accept,
    flags: write.deleted ? flagDeleted : 0,
    hash: key.hash,
    table: key.table,
    partition: key.partition,
    sort: key.sort,
    version: write.version,
    bytes: write.bytes,
    meta,
    body: [body],
    bodyLength: body.length,
    metaCrc: sumOf(meta),
    bodyCrc: sumOf(body),
  };
  lastWrite = { write, record };
  return record;
}
