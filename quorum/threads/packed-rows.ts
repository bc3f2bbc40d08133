/** Keys, rows and attempts as tuples, which cross threads without their field names. */
import {
  type AttemptOutcome,
  epochOf,
  inEpoch,
  type Row,
  type RowAttempt,
  type RowKey,
  type Version,
} from '#wire';

export type PackedKey = readonly [
  table: string,
  partition: string,
  sort: string,
  hash: number,
  fenceScope: string | undefined,
  fenceEpoch: number,
];

type PackedVersion = readonly [timeUs: number, coordinator: number, epoch: number];

export type PackedRow = readonly [
  version: PackedVersion,
  deleted: boolean,
  meta: Buffer,
  bytes: number,
  bodyLength: number,
  body: Buffer | undefined,
];

export type PackedAttempt = readonly [
  key: PackedKey,
  version: PackedVersion,
  expected: PackedVersion | undefined,
  deleted: boolean,
  meta: Buffer,
  bytes: number,
  body: Buffer,
  frees: boolean,
  hasLost: boolean,
  heldSinceUs: number | undefined,
];

/** Only the usual outcome is packed. */
export type PackedOutcome = readonly [previous: PackedRow | undefined] | AttemptOutcome;

export function packKey({ table, partition, sort, hash, fence }: RowKey): PackedKey {
  return [table, partition, sort, hash, fence?.scope, fence?.epoch ?? 0];
}

export function unpackKey([table, partition, sort, hash, scope, epoch]: PackedKey): RowKey {
  return {
    table,
    partition,
    sort,
    hash,
    fence: scope === undefined ? undefined : { scope, epoch },
  };
}

function packVersion(version: Version): PackedVersion {
  return [version.timeUs, version.coordinator, epochOf(version)];
}

function unpackVersion(version: PackedVersion): Version {
  return inEpoch({ timeUs: version[0], coordinator: version[1] }, version[2]);
}

export function packRow(row: Row | undefined): PackedRow | undefined {
  return (
    row && [packVersion(row.version), row.deleted, row.meta, row.bytes, row.bodyLength, row.body]
  );
}

export function unpackRow({ sort }: RowKey, packed: PackedRow | undefined): Row | undefined {
  if (packed === undefined) return undefined;
  const [at, deleted, meta, bytes, bodyLength, body] = packed;
  const version = unpackVersion(at);
  if (body === undefined) return { sort, version, deleted, meta, bytes, bodyLength };
  return { sort, version, deleted, meta, bytes, bodyLength, body };
}

export function packAttempt(attempt: RowAttempt): PackedAttempt {
  const { expected, deleted, meta, bytes, body, frees = false, hasLost = false } = attempt;
  const [key, version] = [packKey(attempt.key), packVersion(attempt.version)];
  const condition = expected && packVersion(expected);
  return [key, version, condition, deleted, meta, bytes, body, frees, hasLost, attempt.heldSinceUs];
}

export function unpackAttempt(packed: PackedAttempt): RowAttempt {
  const [, at, condition, deleted, meta, bytes, body, frees, hasLost, heldSinceUs] = packed;
  const [key, version] = [unpackKey(packed[0]), unpackVersion(at)];
  const expected = condition && unpackVersion(condition);
  const attempt = {
    key,
    version,
    source: version,
    expected,
    deleted,
    meta,
    bytes,
    body,
    frees,
    hasLost,
  };
  return heldSinceUs === undefined ? attempt : { ...attempt, heldSinceUs };
}

export function packOutcome(reply: AttemptOutcome): PackedOutcome {
  const isUsual = reply.outcome === 'written' && reply.isPreviousUnknown !== true;
  return isUsual ? [packRow(reply.previous)] : reply;
}

export function unpackOutcome(key: RowKey, packed: PackedOutcome): AttemptOutcome {
  return 'outcome' in packed ? packed : { outcome: 'written', previous: unpackRow(key, packed[0]) };
}
