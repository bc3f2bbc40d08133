/** Converts replayed log records into their effects. A superseded record has none. */

import { compareVersions } from '#wire';
import { blobKeyText, fenceKey } from '../index/keys.ts';
import {
  flagDeleted,
  flagLost,
  flagMetaLost,
  type RecordHead,
  recordTypes,
} from '../log/record.ts';
import type { BlobStates } from './blob-states.ts';
import { type BlobState, decodeDescriptor } from './blobs/blob-state.ts';
import type { Effect } from './committer.ts';
import type { Fences } from './fences.ts';
import { type NamedKey, PurgeRecord, type Register, type Registers } from './rows/registers.ts';
import type { RowState } from './rows/row-state.ts';
import { named } from './rows/same-call.ts';

export interface ReplayParts {
  readonly registers: Registers;
  readonly blobStates: BlobStates;
  readonly fences: Fences;
}

export interface ReplayedRecord {
  readonly head: RecordHead;
  /** Undefined if it fails its checksum. */
  readonly meta: Buffer | undefined;
  readonly bodyIsGood: boolean;
  /** Present only for a body that the index holds. */
  readonly body?: Buffer | undefined;
}

const nothing = Buffer.alloc(0);
const blobTypes: ReadonlySet<number> = new Set([
  recordTypes.blobInline,
  recordTypes.blobFile,
  recordTypes.blobDelete,
]);

export async function effectsOf(
  parts: ReplayParts,
  records: readonly ReplayedRecord[],
): Promise<(Effect | undefined)[]> {
  const rows: NamedKey[] = [];
  const others: string[] = [];
  for (const { head } of records) {
    if (head.type === recordTypes.fence) others.push(fenceKey(head.partition));
    else if (blobTypes.has(head.type)) others.push(blobKeyText(blobKeyOf(head)));
    else rows.push(namedOf(head));
  }
  const { registers } = parts;
  return await registers.parts.index.decide(
    'upkeep',
    () => [...registers.keysOfAll(rows), ...others],
    () => records.map((record) => effectOf(parts, record)),
  );
}

function effectOf(parts: ReplayParts, record: ReplayedRecord): Effect | undefined {
  const { head } = record;
  switch (head.type) {
    case recordTypes.accept:
      return acceptOf(parts.registers, record);
    case recordTypes.promise:
      return promiseOf(parts.registers, head);
    case recordTypes.blobInline:
    case recordTypes.blobFile:
      return blobOf(parts.blobStates, record);
    case recordTypes.blobDelete:
      return parts.blobStates.change(blobKeyOf(head), undefined, head.length);
    case recordTypes.fence:
      if (parts.fences.epochOf(head.partition) > head.bytes) return undefined;
      return parts.fences.change(head.partition, head.bytes);
    case recordTypes.rowForget:
      return purgeOf(parts.registers, head);
    default:
      return undefined;
  }
}

export function namedOf(head: RecordHead): NamedKey {
  const { table, partition, sort, hash } = head;
  return named({ table, partition, sort, hash });
}

export function blobKeyOf(head: RecordHead): { id: string; hash: number } {
  return { id: head.partition, hash: head.hash };
}

function acceptOf(registers: Registers, record: ReplayedRecord): Effect | undefined {
  const named = namedOf(record.head);
  const { row: current, promise } = registers.current(named);
  const row = rowStateOf(record);
  if (current !== undefined) {
    const order = compareVersions(row.version, current.version);
    // Of two copies of one version, the later (from compaction or repair) wins unless corrupt.
    if (order < 0 || (order === 0 && row.lost && !current.lost)) return undefined;
  }
  const overtaken = promise !== undefined && compareVersions(row.version, promise.ballot) >= 0;
  return registers.change(named, { row, promise: overtaken ? undefined : promise }, 'row');
}

function rowStateOf(record: ReplayedRecord): RowState {
  const { head, meta, body, bodyIsGood } = record;
  const metaIsLost = meta === undefined || (head.flags & flagMetaLost) !== 0;
  return {
    version: head.version,
    deleted: (head.flags & flagDeleted) !== 0,
    bytes: head.bytes,
    metaLength: head.metaLength,
    metaCrc: head.metaCrc,
    bodyLength: head.bodyLength,
    bodyCrc: head.bodyCrc,
    headBytes: head.headBytes,
    lost: metaIsLost || !bodyIsGood || (head.flags & flagLost) !== 0,
    meta: metaIsLost ? undefined : Buffer.from(meta),
    body: (head.flags & flagLost) === 0 ? body : undefined,
    file: 0,
    offset: 0,
  };
}

function purgeOf(registers: Registers, head: RecordHead): Effect {
  const named = namedOf(head);
  const { row, promise } = registers.current(named);
  const isOver = row !== undefined && compareVersions(row.version, head.version) <= 0;
  if (!isOver) return new PurgeRecord(registers.parts.ledger, named.key);
  const remaining =
    promise !== undefined && promise.ballot.timeUs > head.bytes ? promise : undefined;
  return registers.change(named, { row: undefined, promise: remaining }, 'forget');
}

function promiseOf(registers: Registers, head: RecordHead): Effect | undefined {
  const named = namedOf(head);
  const current: Register = registers.current(named);
  const ballot = head.version;
  if (current.row !== undefined && compareVersions(ballot, current.row.version) <= 0)
    return undefined;
  if (current.promise !== undefined && compareVersions(ballot, current.promise.ballot) < 0)
    return undefined;
  const promise = { ballot, length: head.length, file: 0, offset: 0 };
  return registers.change(named, { row: current.row, promise }, 'promise');
}

function blobOf(blobStates: BlobStates, record: ReplayedRecord): Effect | undefined {
  const { head, meta, bodyIsGood } = record;
  const key = blobKeyOf(head);
  const described = meta === undefined ? undefined : decodeDescriptor(meta);
  const lost = described === undefined || !bodyIsGood || (head.flags & flagLost) !== 0;
  const current = blobStates.current(key);
  if (lost && current !== undefined && !current.lost) return undefined;
  const state: BlobState = {
    length: described?.length ?? head.bodyLength,
    lost,
    slot: described?.slot ?? 0,
    recordLength: head.length,
    bodyAt: head.headBytes + head.metaLength,
    table: described?.table ?? nothing,
    file: 0,
    offset: 0,
  };
  return blobStates.change(key, state, head.length);
}
