/** A store's row operations: accept, prepare, read, and copy for compaction. */
import { isFailure } from '#common';
import type {
  AcceptOutcome,
  Aggregate,
  Fence,
  PrepareOutcome,
  Row,
  RowKey,
  RowWrite,
  Version,
} from '#wire';
import { AcceptHistory } from '../../accept-history.ts';
import { aggregateOf } from '../../digest.ts';
import { rowCorrupt } from '../../failures.ts';
import { aggregateKey, partitionPrefix } from '../../index/keys.ts';
import type { Decided } from '../../index/lookups.ts';
import type { LogPosition } from '../../log/log.ts';
import {
  type Encoded,
  flagDeleted,
  flagLost,
  flagMetaLost,
  headBytesOf,
  matches,
  padded,
  type RecordFields,
  recordTypes,
} from '../../log/record.ts';
import type { RecordHeads } from '../../log/record-heads.ts';
import {
  decideAccept,
  decidePrepare,
  purgeFenceConflict,
  type RegisterState,
} from '../../register.ts';
import type { Fences } from '../fences.ts';
import {
  decodePromise,
  type NamedKey,
  type Register,
  type RegisterChange,
  type Registers,
} from './registers.ts';
import { isBodyIndexed } from './row-entry.ts';
import { type RowContent, RowRecords, type RowRecordsOptions } from './row-records.ts';
import { RowScans } from './row-scans.ts';
import { type RowState, rowOf } from './row-state.ts';
import { named, recordOf } from './same-call.ts';

export interface RowsOptions extends RowRecordsOptions {
  readonly heads: RecordHeads;
  readonly fences: Fences;
}

const nothing = Buffer.alloc(0);
const noBody: readonly Buffer[] = [];

/** Replaces the damaged parts of a log record by what the index holds. */
function completed({ meta, body }: RowContent, row: RowState): RowContent {
  return { meta: meta ?? row.meta, body: body ?? (row.bodyLength === 0 ? nothing : row.body) };
}

export class Rows {
  readonly records: RowRecords;
  readonly scans: RowScans;
  readonly history = new AcceptHistory();
  private readonly options: RowsOptions;
  private readonly registers: Registers;

  constructor(options: RowsOptions) {
    this.options = options;
    this.registers = options.registers;
    this.records = new RowRecords(options);
    this.scans = new RowScans(options.registers, this.records, options.fences);
  }

  /** A store that is being refilled does not know which version it replaces. */
  accept(write: RowWrite, isRefilling = false): Promise<AcceptOutcome> {
    const at = named(write.key);
    // Built before any await, so that the other replicas in this thread can share the result.
    const fields = recordOf(write);
    const accept = () => this.acceptNow(at, { write, fields }, isRefilling);
    return this.decideWrite(at, accept, write.heldSinceUs);
  }

  private decideWrite<T>(
    at: NamedKey,
    decision: () => Promise<T>,
    heldSinceUs?: number,
  ): Decided<Promise<T>> {
    const { fences } = this.options;
    const keysOf = () => {
      const keys = fences.addKeys(this.registers.keysOf(at), at.key.fence);
      // The commit needs the aggregate, which is cheaper in this lookup than in a separate lookup.
      if (keys.length > 0) keys.push(at.aggregate);
      return fences.addPurgeFenceKey(fences.addReferenceFenceKey(keys, heldSinceUs));
    };
    return this.registers.parts.index.decide('client', keysOf, decision);
  }

  private async acceptNow(
    at: NamedKey,
    { write, fields }: { readonly write: RowWrite; readonly fields: RecordFields },
    isRefilling: boolean,
  ): Promise<AcceptOutcome> {
    this.options.committer.checkSpace();
    // No await from here to the append, so a later fence becomes durable after this row.
    this.options.fences.checkRow(write.key.fence);
    this.options.fences.checkReferences(write.heldSinceUs);
    const before = this.registers.currentPastCache(at);
    const pending = this.registers.pending.get(at.name);
    const state = { accepted: before.row?.version, promised: before.promise?.ballot };
    const by = write.copied === true ? undefined : this.forgottenBefore(state, write.version);
    if (by !== undefined) return { outcome: 'superseded', by };
    const decision = decideAccept(state, write.version, write.expected);
    if (decision.decision === 'superseded') {
      // Report the conflicting version only once it is durable.
      await pending?.done;
      return { outcome: 'superseded', by: decision.by };
    }
    const previous = this.previousOf(at, before.row);
    const isRepeated = decision.decision === 'repeated';
    const { badSectors } = this.options;
    const done =
      isRepeated && before.row?.lost !== true && !badSectors.has(at.name)
        ? pending?.done
        : this.write(at, { write, fields }, before, isRepeated ? before.promise : undefined);
    if (!isRefilling) this.history.note(write, state.accepted);
    await done;
    badSectors.forget(at.name);
    return { outcome: 'ok', previous: previous instanceof Promise ? await previous : previous };
  }

  /** The size of metadata and body. Undefined for a missing row or a tombstone. */
  async sizeOf(key: RowKey): Promise<number | undefined> {
    const at = named(key);
    const { row } = await this.registers.decide('client', at, () => this.registers.current(at));
    return row === undefined || row.deleted ? undefined : row.metaLength + row.bodyLength;
  }

  private forgottenBefore(state: RegisterState, version: Version): Version | undefined {
    return purgeFenceConflict(state, version, this.options.fences.forgottenUs);
  }

  private previousOf(
    at: NamedKey,
    row: RowState | undefined,
  ): Row | undefined | Promise<Row | undefined> {
    if (row === undefined) return undefined;
    if (row.meta !== undefined) return rowOf(at.key.sort, row, row.meta);
    if (row.lost) return undefined;
    const previous = this.records.withMetaFromLog(at, row).catch((error: unknown) => {
      // A corrupt previous row must not block the write that repairs it.
      if (isFailure(error, 'corrupt')) return undefined;
      throw error;
    });
    // Awaited after the write, unless that fails too.
    previous.catch(() => {});
    return previous;
  }

  private write(
    at: NamedKey,
    { write, fields }: { readonly write: RowWrite; readonly fields: RecordFields },
    before: Register,
    promise: Register['promise'],
  ): Promise<void> {
    const { version, deleted, bytes, body } = write;
    const { meta } = fields;
    // Cache only bodies that were read recently. Copy, as the buffer may be a view of a large one.
    const isCached =
      (before.row?.body !== undefined && body.length <= this.options.cachedBodyBytesMax) ||
      isBodyIndexed(at.key.table, body.length);
    return this.appendChange(at, fields, ({ headBytes, metaCrc, bodyCrc }) => {
      const row: RowState = {
        version,
        deleted,
        bytes,
        metaLength: meta.length,
        metaCrc,
        bodyLength: body.length,
        bodyCrc,
        headBytes,
        lost: false,
        meta,
        body: isCached ? Buffer.from(body) : undefined,
        file: 0,
        offset: 0,
      };
      return this.registers.change(at, { row, promise }, 'row', before);
    });
  }

  private appendChange(
    at: NamedKey,
    fields: RecordFields,
    changeOf: (encoded: Encoded) => RegisterChange,
  ): Promise<void> {
    const done = this.options.committer.append(fields, changeOf);
    const change = this.registers.pending.get(at.name);
    if (change !== undefined) change.done = done;
    return done;
  }

  prepare(key: RowKey, ballot: Version): Promise<PrepareOutcome> {
    const at = named(key);
    return this.decideWrite(at, () => this.prepareNow(at, ballot));
  }

  private async prepareNow(at: NamedKey, ballot: Version): Promise<PrepareOutcome> {
    const { key } = at;
    this.options.committer.checkSpace();
    this.options.fences.checkRow(key.fence);
    const before = this.registers.current(at);
    const pending = this.registers.pending.get(at.name);
    if (before.row?.lost === true) throw rowCorrupt(key, 'checksum');
    const state = { accepted: before.row?.version, promised: before.promise?.ballot };
    const by = this.forgottenBefore(state, ballot) ?? decidePrepare(state, ballot);
    if (by !== undefined) {
      await pending?.done;
      return { outcome: 'superseded', by };
    }
    const done = this.writePromise(at, ballot, before.row);
    await done;
    if (before.row === undefined) return { outcome: 'promised', row: undefined };
    return { outcome: 'promised', row: await this.records.withBody(at, before.row) };
  }

  private writePromise(at: NamedKey, ballot: Version, row: RowState | undefined): Promise<void> {
    const { hash, table, partition, sort } = at.key;
    const name = { hash, table, partition, sort };
    const rest = { version: ballot, bytes: 0, meta: nothing, body: noBody, bodyLength: 0 };
    const fields = { type: recordTypes.promise, flags: 0, ...name, ...rest };
    const length = padded(headBytesOf(at.key));
    const promise = { ballot, length, file: 0, offset: 0 };
    return this.appendChange(at, fields, () =>
      this.registers.change(at, { row, promise }, 'promise'),
    );
  }

  read(key: RowKey, body: boolean): Promise<Row | undefined> | Row | undefined {
    const at = named(key);
    return this.registers.parts.index.decide(
      'client',
      () => this.options.fences.addKeys(this.registers.keysOfRow(at), key.fence),
      () => this.readNow(key, at, body),
    );
  }

  private readNow(key: RowKey, at: NamedKey, body: boolean): Promise<Row> | Row | undefined {
    this.options.fences.checkRow(key.fence);
    const row = this.registers.committedRow(at);
    if (row === undefined) return undefined;
    if (row.lost) throw rowCorrupt(key, 'checksum');
    if (body) return this.records.withBody(at, row);
    return row.meta === undefined
      ? this.records.withMetaFromLog(at, row)
      : rowOf(key.sort, row, row.meta);
  }

  /** Verifies the row's log record, and quarantines or rewrites it. False if it was corrupt. */
  async verify(key: RowKey, row: RowState): Promise<boolean> {
    const at = named(key);
    const file = this.options.log.pinRecord(row);
    // Compaction has moved the record, and verified it in doing so.
    if (file === undefined) return true;
    try {
      const bodyAt = row.headBytes + row.metaLength;
      const stored = Buffer.allocUnsafe(bodyAt + row.bodyLength);
      const got = await file.file.read(stored, row.offset);
      const ifIntact = (part: Buffer, crc: number) =>
        got === stored.length && matches(part, crc) ? part : undefined;
      const content = {
        meta: ifIntact(stored.subarray(row.headBytes, bodyAt), row.metaCrc),
        body: ifIntact(stored.subarray(bodyAt), row.bodyCrc),
      };
      if (content.meta && content.body && this.options.heads.holds(stored)) return true;
      // An index rebuild needs the whole record, with its header.
      if (!(await this.rewrite(key, row, content))) this.records.markLost(at, row);
      return false;
    } finally {
      await this.options.log.unpin(file);
    }
  }

  /** Writes a damaged record again. False if the index lacks a part that `intact` lacks too. */
  async rewrite(key: RowKey, row: RowState, intact: RowContent): Promise<boolean> {
    const { meta, body } = completed(intact, row);
    if (meta === undefined || body === undefined) return false;
    await this.copy(key, row, { meta, body });
    return true;
  }

  /** Rewrites a promise whose log record is corrupt. Returns false in that case. */
  async verifyPromise(key: RowKey, text: string): Promise<boolean> {
    const promise = decodePromise(text);
    if (await this.options.heads.isGood(promise, promise.length)) return true;
    await this.copyPromise(key, promise);
    return false;
  }

  async aggregate(
    table: string,
    partition: string,
    hash: number,
    fence?: Fence,
  ): Promise<Aggregate> {
    const { fences } = this.options;
    const prefix = partitionPrefix(table, partition, hash);
    const read = () => {
      fences.checkRow(fence);
      return aggregateOf(this.registers.aggregate(prefix));
    };
    const keysOf = () => fences.addKeys([aggregateKey(prefix)], fence);
    return await this.registers.parts.index.decide('client', keysOf, read);
  }

  /** Copies a row's record to the log's end, if it is live. The caller may reuse the buffers. */
  copy(key: RowKey, position: LogPosition, { meta, body }: RowContent): Promise<void> | undefined {
    const at = named(key);
    const content = { meta: meta && Buffer.from(meta), body: body && Buffer.from(body) };
    return this.registers.decide('upkeep', at, () => this.copyNow(at, position, content));
  }

  copyNow(at: NamedKey, position: LogPosition, content: RowContent): Promise<void> | undefined {
    const { key } = at;
    const current = this.registers.currentPastCache(at);
    const { row, promise } = current;
    if (row === undefined || row.file !== position.file || row.offset !== position.offset)
      return undefined;
    const { meta, body: intactBody } = completed(content, row);
    const lost = row.lost || meta === undefined || intactBody === undefined;
    const written = meta ?? Buffer.alloc(row.metaLength);
    const body = intactBody ?? Buffer.alloc(row.bodyLength);
    const lostFlags = (lost ? flagLost : 0) | (meta === undefined ? flagMetaLost : 0);
    const fields: RecordFields = {
      type: recordTypes.accept,
      flags: (row.deleted ? flagDeleted : 0) | lostFlags,
      hash: key.hash,
      table: key.table,
      partition: key.partition,
      sort: key.sort,
      version: row.version,
      bytes: row.bytes,
      meta: written,
      body: [body],
      bodyLength: body.length,
    };
    return this.appendChange(at, fields, ({ headBytes, metaCrc, bodyCrc }) => {
      const moved = { ...row, headBytes, metaCrc, bodyCrc, lost, file: 0, offset: 0 };
      return this.registers.change(at, { row: moved, promise }, 'row', current);
    });
  }

  copyPromise(key: RowKey, position: LogPosition): Promise<void> | undefined {
    const at = named(key);
    return this.registers.decide('upkeep', at, () => {
      const { row, promise } = this.registers.currentPastCache(at);
      if (
        promise === undefined ||
        promise.file !== position.file ||
        promise.offset !== position.offset
      )
        return undefined;
      return this.writePromise(at, promise.ballot, row);
    });
  }
}
