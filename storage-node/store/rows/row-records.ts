/** Reads a row's metadata and body from the log, and quarantines it on a checksum failure. */
import { giveBack, type Logger } from '#common';
import type { Row, RowKey } from '#wire';
import type { ReadMemory } from '../../blobs/read-memory.ts';
import { rowCorrupt } from '../../failures.ts';
import type { Decided } from '../../index/lookups.ts';
import type { Log, LogPosition } from '../../log/log.ts';
import { matches } from '../../log/record.ts';
import type { BadSectors } from '../bad-sectors.ts';
import type { Committer } from '../committer.ts';
import type { NamedKey, Registers } from './registers.ts';
import type { RowReader } from './row-reader.ts';
import { type RowState, rowOf, rowWithBody } from './row-state.ts';
import { named } from './same-call.ts';

export interface RowRecordsOptions {
  readonly registers: Registers;
  readonly committer: Committer;
  readonly log: Log;
  readonly logger: Logger;
  readonly reader: RowReader;
  readonly badSectors: BadSectors;
  readonly readMemory: ReadMemory;
  readonly cachedBodyBytesMax: number;
}

/** A part is undefined if it failed its checksum. */
export interface RowContent {
  readonly meta: Buffer | undefined;
  readonly body: Buffer | undefined;
}

const nothing = Buffer.alloc(0);

export class RowRecords {
  private readonly options: RowRecordsOptions;

  constructor(options: RowRecordsOptions) {
    this.options = options;
  }

  /** A body that is too large for the cache is lent. */
  withBody(at: NamedKey, row: RowState): Row | Promise<Row> {
    const { meta } = row;
    const { sort } = at.key;
    if (meta === undefined)
      return Promise.all([this.withMetaFromLog(at, row), this.bodyFromLog(at, row)]).then(
        ([plain, body]) => ({ ...plain, body }),
      );
    const body = row.bodyLength === 0 ? nothing : row.body;
    if (body !== undefined) return rowWithBody(sort, row, { meta, body });
    return this.bodyFromLog(at, row).then((body) => rowWithBody(sort, row, { meta, body }));
  }

  private async bodyFromLog(at: NamedKey, row: RowState): Promise<Buffer> {
    const { readMemory, cachedBodyBytesMax } = this.options;
    const position = positionOf(this.hasMoved(row) ? await this.relocate(at, row) : row, 'body');
    const isCached = row.bodyLength <= cachedBodyBytesMax;
    const body = isCached
      ? Buffer.allocUnsafe(row.bodyLength)
      : readMemory.take(row.bodyLength, position.offset);
    const filled = this.fill(at, body, position);
    // Avoiding the await verifies the bytes while they are still in the CPU cache.
    if (!(filled === true || (await filled)) || !matches(body, row.bodyCrc)) {
      giveBack(body);
      this.failCorrupt(at, row);
    }
    const { cache } = this.options.registers.parts;
    if (isCached && cache.get(at.name) === row) cache.set(at.name, { ...row, body });
    return body;
  }

  async withMetaFromLog(at: NamedKey, row: RowState): Promise<Row> {
    const meta = Buffer.allocUnsafe(row.metaLength);
    const position = positionOf(this.hasMoved(row) ? await this.relocate(at, row) : row, 'meta');
    const isFilled = await this.fill(at, meta, position);
    if (!isFilled || !matches(meta, row.metaCrc)) this.failCorrupt(at, row);
    return rowOf(at.key.sort, row, meta);
  }

  private fill({ name }: NamedKey, target: Buffer, position: LogPosition) {
    const { reader, badSectors } = this.options;
    const isRetry = badSectors.takeRetry(name) !== undefined;
    const filled = reader.fill(target, position);
    if (typeof filled === 'boolean' && !isRetry) return filled;
    return Promise.resolve(filled).then(
      (isFilled) => {
        if (isRetry) badSectors.forget(name);
        return isFilled;
      },
      (error: unknown) => badSectors.fail(name, error),
    );
  }

  /** Compaction may have moved the record since the row was looked up. */
  private hasMoved(row: RowState): boolean {
    return !this.options.log.hasRecord(row);
  }

  private relocate(at: NamedKey, row: RowState): Decided<RowState> {
    const { registers } = this.options;
    const find = () => registers.committedRow(at) ?? row;
    return registers.parts.index.decide('client', () => registers.keysOfRow(at), find);
  }

  private failCorrupt(at: NamedKey, row: RowState): never {
    this.markLost(at, row);
    throw rowCorrupt(at.key, 'checksum');
  }

  markLost(at: NamedKey, row: RowState): void {
    // The read fails as `corrupt` even if the quarantine cannot be recorded.
    this.quarantine(at.key, row).catch((error: unknown) => {
      const { table, partition, sort } = at.key;
      this.options.logger.warn(
        { err: error, table, partition, sort },
        'could not quarantine a corrupt row',
      );
    });
  }

  /** The row reads as corrupt until a write replaces it. */
  async quarantine(key: RowKey, row: RowState): Promise<void> {
    const { registers } = this.options;
    const at = named(key);
    const mark = async () => {
      if (registers.pending.get(at.name) !== undefined) return;
      const current = registers.current(at);
      if (current.row?.file !== row.file || current.row.offset !== row.offset) return;
      const lost = { ...current.row, lost: true, body: undefined };
      const change = registers.change(at, { row: lost, promise: current.promise }, 'none');
      change.done = this.options.committer.note(change);
      await change.done;
    };
    await registers.decide('commit', at, mark);
  }

  async contentOf(row: RowState): Promise<RowContent> {
    const read = async (part: 'meta' | 'body', length: number, crc: number) => {
      const bytes = Buffer.allocUnsafe(length);
      const isFilled = await this.options.reader.fill(bytes, positionOf(row, part));
      return isFilled && matches(bytes, crc) ? bytes : undefined;
    };
    return {
      meta: await read('meta', row.metaLength, row.metaCrc),
      body: await read('body', row.bodyLength, row.bodyCrc),
    };
  }
}

function positionOf(row: RowState, part: 'meta' | 'body'): LogPosition {
  const offset = row.offset + row.headBytes + (part === 'meta' ? 0 : row.metaLength);
  return { file: row.file, offset };
}
