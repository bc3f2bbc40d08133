/** A store's blob operations: write, read, quarantine, delete, and copy for compaction. */

import { type DiskFile, directBlockBytes, giveBack, isFailure } from '#common';
import type { BlobInfo, BlobKey, BlobListRequest, BlobWriteOptions, BlobWriter } from '#wire';
import { blobHeaderBytes, encodeBlobHeader } from '../../blobs/blob-file.ts';
import { BlockReader } from '../../blobs/block-reader.ts';
import { blockBytes, blocksMatch, combineBlockSums, sumsOf } from '../../blobs/block-sums.ts';
import type { PreparedWrite } from '../../blobs/direct-writes.ts';
import { FirstReads } from '../../blobs/first-reads.ts';
import { type KnownPages, pagedReadBytesMax } from '../../blobs/page-sums.ts';
import { narrowLoan } from '../../blobs/read-memory.ts';
import type { FreeSlot } from '../../blobs/slots.ts';
import { totalLength } from '../../checks.ts';
import { blobCorrupt, blobExists, blobMissing } from '../../failures.ts';
import { blobKeyOf, blobKeyText, hashFloor } from '../../index/keys.ts';
import type { Decided } from '../../index/lookups.ts';
import { wholeBlocks } from '../../log/group-buffer.ts';
import type { LogPosition } from '../../log/log.ts';
import { flagLost, type RecordFields, recordBodyBytesMax, recordTypes } from '../../log/record.ts';
import type { BlobChange } from '../blob-states.ts';
import type { Committer } from '../committer.ts';
import { fieldsOf } from './blob-record.ts';
import { type BlobState, encodeDescriptor, lengthOf, positionOf, startOf } from './blob-state.ts';
import type { BlobContent } from './blob-writer.ts';
import { type BlobSink, StreamedBlob } from './blob-writer.ts';
import type { BlobsOptions } from './blobs-options.ts';
import { wantedInPageCache } from './read-now.ts';
import { SyncRounds } from './sync-rounds.ts';

interface BlobRange {
  readonly offset: number;
  readonly length: number;
  readonly isDirect?: boolean;
  /** Verifies whole blocks, even if the checksums of the pages are known. */
  readonly isWhole?: boolean;
}

/** The body of a blob's log record. A damaged body is copied too, for its intact blocks. */
interface StoredBody {
  readonly body: Buffer;
  readonly isIntact: boolean;
}

/** Shorter reads gain more from the kernel's readahead than direct I/O saves. */
const directReadBytesMin = 512 * 1024;

const nothing = Buffer.alloc(0);

export class Blobs implements BlobSink {
  readonly options: BlobsOptions;
  private readonly reader: BlockReader;
  private readonly firstReads = new FirstReads();
  private readonly syncRounds = new SyncRounds();

  constructor(options: BlobsOptions) {
    this.options = options;
    this.reader = new BlockReader(options.gate);
  }

  /** A new small blob joins a group right after its lookup, so a later deletion stays later. */
  put(key: BlobKey, chunks: readonly Buffer[], options: BlobWriteOptions): Promise<void> {
    const { committer, blobStates } = this.options;
    const length = totalLength(chunks);
    const content = { length, table: sumsOf(key.id, chunks), chunks, slot: undefined };
    return this.decideWrite(key, options, () => {
      if (length >= this.fileBytesMin(options)) return this.putFile(key, content, options);
      if (blobStates.current(key) !== undefined) return this.name(key, content, options);
      committer.checkSpace();
      return this.appendContent(key, content);
    });
  }

  /** A volume's FLUSH waits for a fenced blob. The log takes one sync, and a file two. */
  private fileBytesMin({ fence }: BlobWriteOptions): number {
    const { ownFileBytesMin } = this.options;
    if (fence === undefined) return ownFileBytesMin;
    return Math.min(2 * ownFileBytesMin, recordBodyBytesMax - directBlockBytes);
  }

  /** No await after the fence check, so a later fence is logged after the blob. */
  private decideWrite<T>(key: BlobKey, options: BlobWriteOptions, decision: () => T): Decided<T> {
    const { blobStates, fences } = this.options;
    const keysOf = () => fences.addKeys(blobStates.keysOf(key), options.fence);
    return blobStates.parts.index.decide('client', keysOf, () => {
      fences.check(options);
      return decision();
    });
  }

  private async putFile(
    key: BlobKey,
    content: BlobContent,
    options: BlobWriteOptions,
  ): Promise<void> {
    const { length, table, chunks } = content;
    if (await this.isStored(key, length, table)) return;
    const header = () => encodeBlobHeader({ ...key, length, table });
    const name = `${key.id} ${length} ${table.toString('base64')}`;
    const ready = this.options.direct.prepare({
      header,
      chunks,
      position: 0,
      blobBytes: length,
      name,
    });
    const slot = await this.options.batcher.after(
      this.fillSlot(length, ready).finally(ready.release),
    );
    await this.name(key, { length, table, chunks: [], slot }, options);
  }

  private async fillSlot(length: number, ready: PreparedWrite): Promise<FreeSlot> {
    const slot = await this.takeSlot(length);
    try {
      await this.writeSlot(slot.slot, (file) => ready.write(file, { isSynced: true }));
      return slot;
    } catch (error) {
      await this.returnSlot(slot);
      throw error;
    }
  }

  async open(key: BlobKey, options: BlobWriteOptions): Promise<BlobWriter> {
    const { gatherBytes, direct, fences, blobStates } = this.options;
    const keysOf = () => fences.addKeys([], options.fence);
    await blobStates.parts.index.decide('client', keysOf, () => fences.check(options));
    const isHardDisk = this.options.isHardDisk();
    return new StreamedBlob(this, key, {
      options,
      gatherBytes,
      ownFileBytesMin: this.fileBytesMin(options),
      direct,
      isHardDisk,
      freeBytes: this.options.freeBytes,
    });
  }

  /** True if the same content is stored. Throws if other content is, unless it is damaged. */
  private isStored(key: BlobKey, length: number, table: Buffer): Promise<boolean> {
    const { blobStates } = this.options;
    return blobStates.decide('client', key, async () => {
      const current = blobStates.current(key);
      if (current === undefined || current.lost) return false;
      // A rebuilt segment has zeros in its dead sectors, and so other checksums.
      if (this.options.badSectors.has(blobKeyText(key))) return false;
      if (current.length !== length || !current.table.equals(table)) throw blobExists(key);
      await blobStates.pending.get(blobKeyText(key))?.done;
      return this.hasBytes(key, current);
    });
  }

  /** False if the blob's file is missing or truncated. The blob is then quarantined. */
  private async hasBytes(key: BlobKey, state: BlobState): Promise<boolean> {
    if (state.slot === 0) return true;
    const size = await this.useIfThere(state.slot, (file) => file.size());
    if (size !== undefined && size >= blobHeaderBytes + state.length) return true;
    this.markLost(key, state);
    return false;
  }

  /** Undefined if the file does not exist. */
  private async useIfThere<T>(slot: number, work: (file: DiskFile) => Promise<T>) {
    try {
      return await this.options.slots.use(slot, work);
    } catch (error) {
      if (isFailure(error, 'missing')) return undefined;
      throw error;
    }
  }

  /** Appends the log record that makes the blob exist. Takes ownership of its slot. */
  async name(key: BlobKey, content: BlobContent, options: BlobWriteOptions): Promise<void> {
    const { committer, blobStates, log } = this.options;
    const { length, table, slot } = content;
    let change: BlobChange | undefined;
    try {
      if (await this.isStored(key, length, table)) return;
      await this.decideWrite(key, options, () => {
        committer.checkSpace();
        const done = this.appendContent(key, content);
        change = blobStates.pending.get(blobKeyText(key));
        return done;
      });
      this.options.badSectors.forget(blobKeyText(key));
    } finally {
      if (slot !== undefined && change === undefined) await this.returnSlot(slot);
      // Until the log is truncated, recovery could find the record and would need the file.
      else if (slot !== undefined && change?.isDiscarded === true)
        log.afterTruncation(() => void this.discardSlot(slot));
    }
  }

  private appendContent(key: BlobKey, { length, table, chunks, slot }: BlobContent): Promise<void> {
    const type = slot === undefined ? recordTypes.blobInline : recordTypes.blobFile;
    const meta = encodeDescriptor(length, slot?.slot ?? 0, table);
    const fields = fieldsOf(key, type, meta, chunks);
    if (slot === undefined) fields.bodyCrc = combineBlockSums(table, length);
    return this.append(key, fields, { length, table, lost: false });
  }

  private append(
    key: BlobKey,
    fields: RecordFields,
    what: { readonly length: number; readonly table: Buffer; readonly lost: boolean },
  ): Promise<void> {
    const { committer, blobStates } = this.options;
    const slot = fields.type === recordTypes.blobFile ? fields.meta.readUIntLE(8, 6) : 0;
    const flagged = what.lost ? { ...fields, flags: flagLost } : fields;
    const { length, table, lost } = what;
    let change: BlobChange | undefined;
    const done = committer.append(flagged, ({ headBytes, length: recordLength }) => {
      const bodyAt = headBytes + fields.meta.length;
      const state = { length, lost, slot, recordLength, bodyAt, file: 0, offset: 0, table };
      change = blobStates.change(key, state, recordLength);
      return change;
    });
    if (change !== undefined) change.done = done;
    return done;
  }

  async takeSlot(length: number): Promise<FreeSlot> {
    return this.options.slots.take(blobHeaderBytes + length);
  }

  /** Never fails: a slot that could not be removed only wastes space, until the next stray scan. */
  discardSlot(slot: FreeSlot): Promise<void> {
    return this.returnSlot(slot).catch((error: unknown) => {
      this.options.logger.warn({ err: error, slot: slot.slot }, 'a blob file could not be removed');
    });
  }

  private async returnSlot(slot: FreeSlot): Promise<void> {
    // The slot's size is unknown, so the slot is not kept for reuse.
    await this.options.slots.release(slot, false);
  }

  async writeSlot(slot: number, work: (file: DiskFile) => Promise<void>): Promise<void> {
    const { gate, slots } = this.options;
    await gate.enter();
    try {
      await slots.use(slot, work);
    } finally {
      gate.leave();
    }
  }

  syncSlot(slot: number): Promise<void> {
    const { isHardDisk, slots } = this.options;
    const sync = (file: DiskFile) => file.sync();
    if (!isHardDisk()) return this.writeSlot(slot, sync);
    return this.syncRounds.join(() => slots.use(slot, sync));
  }

  async read(key: BlobKey, range: BlobRange): Promise<Buffer> {
    const queue = range.isDirect === true ? 'upkeep' : 'client';
    const { blobStates, badSectors } = this.options;
    const read = (part: BlobRange) => blobStates.decide(queue, key, () => this.readNow(key, part));
    // Repair tests a replica by a single byte.
    const failed = range.length > 1 ? undefined : badSectors.takeRetry(blobKeyText(key));
    try {
      if (failed !== undefined) {
        giveBack(await read({ ...failed, isDirect: true }));
        badSectors.forget(blobKeyText(key));
      }
      return await read(range);
    } catch (error) {
      return await badSectors.fail(blobKeyText(key), error, range);
    }
  }

  private async readNow(key: BlobKey, range: BlobRange): Promise<Buffer> {
    const { offset, length, isDirect: isUpkeep = false } = range;
    const state = this.options.blobStates.committed(key);
    if (state === undefined) throw blobMissing(key);
    const end = Math.min(offset + length, state.length);
    // The intact blocks of a corrupt blob stay readable. A read of its last byte fails, which shows
    // that the blob is not whole.
    if (state.lost && (length === 0 || end === state.length)) throw blobCorrupt(key, 'checksum');
    if (offset >= end) {
      if (await this.hasBytes(key, state)) return nothing;
      throw blobCorrupt(key, 'file');
    }
    const isSmall = !isUpkeep && end - offset <= pagedReadBytesMax && state.length > blockBytes;
    const pageSums = isSmall ? this.options.readCache?.pageSums : undefined;
    const summed = { id: key.id, table: state.table };
    const pages = range.isWhole ? undefined : pageSums?.find(summed, offset, end);
    if (pages !== undefined)
      // Only the stored checksums decide that a blob is corrupt.
      return (await this.readPages(state, pages)) ?? this.read(key, { ...range, isWhole: true });
    const start = startOf(state);
    const first = Math.floor(offset / blockBytes);
    const from = first * blockBytes;
    const until = Math.min(Math.ceil(end / blockBytes) * blockBytes, state.length);
    const bytes = until - from;
    const { readMemory, readCache, folder, direct } = this.options;
    const isLong = bytes >= (readCache?.readBytesMin ?? 0);
    const cache = isLong && !isUpkeep && !wantedInPageCache.has(state) ? readCache : undefined;
    const name = cache === undefined ? '' : `${key.id} ${first} ${bytes} ${folder}`;
    const cached = cache?.borrow(name);
    if (cached !== undefined) {
      // Yield before the check, so that the bytes are sent while still in the CPU cache.
      await this.reader.pace(bytes);
      if (blocksMatch(state.table, first, cached.subarray(0, bytes)))
        return narrowLoan(cached, offset - from, end - from);
      giveBack(cached);
      cache?.drop(name);
      return this.read(key, range);
    }
    const mayBeDirect =
      state.slot !== 0 && state.length >= direct.bytesMin && bytes >= directReadBytesMin;
    const admitted = cache?.admit(name, mayBeDirect ? wholeBlocks(bytes) : bytes);
    const isWholeInLog = state.slot === 0 && bytes === state.length && admitted === undefined;
    const skipsCache = isWholeInLog && !isUpkeep && this.isFirstInLog(key, bytes);
    const lead = skipsCache ? start % directBlockBytes : 0;
    const targetBytes = mayBeDirect || skipsCache ? wholeBlocks(lead + bytes) : bytes;
    const target = admitted ?? readMemory.take(targetBytes, start + from - lead);
    // The page cache gets a range only when it is read again and the read cache does not take it.
    const isCold = isUpkeep || (mayBeDirect && this.firstReads.add(key.hash, first));
    const isDirect = isCold || skipsCache || (mayBeDirect && admitted !== undefined);
    const blocks = { table: state.table, first, position: start + from, bytes, isCold, isDirect };
    if (!(await this.fetch(state, (file) => this.reader.read(file, blocks, target, lead)))) {
      giveBack(target);
      this.markLost(key, state);
      throw blobCorrupt(key, 'checksum');
    }
    pageSums?.learn(summed, from, target.subarray(lead, lead + bytes));
    if (admitted !== undefined) cache?.keep(name, admitted);
    return narrowLoan(target, lead + offset - from, lead + end - from);
  }

  /** The log's readahead mostly fetches blobs that other replicas serve, but saves seeks. */
  private isFirstInLog({ hash }: BlobKey, bytes: number): boolean {
    const { log, isHardDisk } = this.options;
    return log.isDirect && bytes > blockBytes && !isHardDisk() && this.firstReads.add(hash, 0);
  }

  private async readPages(state: BlobState, pages: KnownPages): Promise<Buffer | undefined> {
    const target = Buffer.allocUnsafe(Math.min(pages.until, state.length) - pages.from);
    const read = (file: DiskFile) => this.reader.readRaw(file, startOf(state) + pages.from, target);
    return (await this.fetch(state, read)) ? pages.verify(target) : undefined;
  }

  /** False if the data is missing or corrupt. */
  private async fetch(
    state: BlobState,
    read: (file: DiskFile) => Promise<boolean>,
  ): Promise<boolean> {
    const { log } = this.options;
    // Pinning the file before any await keeps another blob from reusing it meanwhile.
    if (state.slot !== 0) return (await this.useIfThere(state.slot, read)) === true;
    const file = log.pin(state.file);
    if (file === undefined) return false;
    try {
      return await read(file.file);
    } finally {
      await log.unpin(file);
    }
  }

  /** Verifies and repairs a blob's headers, which reads skip. False if one was damaged. */
  async verifyHeads(key: BlobKey, state: BlobState): Promise<boolean> {
    const { heads } = this.options;
    const inLog = await heads.isGood(state, state.bodyAt);
    if (!inLog) {
      const body =
        state.slot === 0 ? await this.read(key, { offset: 0, length: state.length }) : nothing;
      await this.copy(key, state, { body, isIntact: true });
    }
    return (state.slot === 0 || (await this.verifyHeader(key, state))) && inLog;
  }

  private async verifyHeader(key: BlobKey, state: BlobState): Promise<boolean> {
    const header = encodeBlobHeader({ ...key, length: state.length, table: state.table });
    let isGood = true;
    await this.writeSlot(state.slot, async (file) => {
      const stored = Buffer.allocUnsafe(blobHeaderBytes);
      await file.read(stored, 0);
      isGood = stored.equals(header);
      if (isGood) return;
      const { blobStates } = this.options;
      const now = await blobStates.decide('upkeep', key, () => blobStates.committed(key));
      // Another blob may own the slot by now.
      if (now?.slot !== state.slot) return;
      await file.write([header], 0);
      await file.sync();
    });
    return isGood;
  }

  private markLost(key: BlobKey, state: BlobState): void {
    // The read fails as `corrupt` even if the quarantine cannot be recorded.
    this.quarantine(key, state).catch((error: unknown) => {
      this.options.logger.warn({ err: error, id: key.id }, 'could not quarantine a corrupt blob');
    });
  }

  /** The blob cannot be read to its end until it is stored again or deleted. */
  async quarantine(key: BlobKey, state: BlobState): Promise<void> {
    const { committer, blobStates } = this.options;
    const mark = async () => {
      const current = blobStates.current(key);
      if (current === undefined || current.lost) return;
      if (current.file !== state.file || current.offset !== state.offset) return;
      const change = blobStates.change(key, { ...current, lost: true }, 0);
      change.done = committer.note(change);
      await change.done;
    };
    await blobStates.decide('commit', key, mark);
  }

  async stat(key: BlobKey): Promise<BlobInfo | undefined> {
    const { blobStates } = this.options;
    const state = await blobStates.decide('client', key, () => blobStates.committed(key));
    if (state === undefined) return undefined;
    return { id: key.id, hash: key.hash, length: state.length, position: positionOf(state) };
  }

  async delete(key: BlobKey): Promise<void> {
    const { committer, blobStates } = this.options;
    await blobStates.decide('client', key, () => {
      if (blobStates.current(key) === undefined)
        return blobStates.pending.get(blobKeyText(key))?.done;
      committer.checkSpace();
      return this.appendTombstone(key, committer);
    });
    this.options.badSectors.forget(blobKeyText(key));
  }

  private appendTombstone(key: BlobKey, committer: Committer): Promise<void> {
    const { blobStates } = this.options;
    const fields = fieldsOf(key, recordTypes.blobDelete, nothing, []);
    const done = committer.append(fields, (encoded) =>
      blobStates.change(key, undefined, encoded.length),
    );
    const change = blobStates.pending.get(blobKeyText(key));
    if (change !== undefined) change.done = done;
    return done;
  }

  async list({ after, until = 2 ** 32, limit }: BlobListRequest): Promise<BlobInfo[]> {
    const page = await this.options.blobStates.parts.index.scan({
      from: after === undefined ? 'b' : blobKeyText(after),
      afterFrom: after !== undefined,
      until: `b${hashFloor(until)}`,
      limit,
    });
    return page.entries.map(([name, text]) => ({ ...blobKeyOf(name), length: lengthOf(text) }));
  }

  /** Copies a live blob's record to the log's end. The caller may reuse `body` immediately. */
  copy(key: BlobKey, position: LogPosition, { body, isIntact }: StoredBody) {
    const own = { body: Buffer.from(body), isIntact };
    return this.options.blobStates.decide('upkeep', key, () => this.copyNow(key, position, own));
  }

  private copyNow(key: BlobKey, position: LogPosition, { body, isIntact }: StoredBody) {
    const current = this.options.blobStates.current(key);
    if (
      current === undefined ||
      current.file !== position.file ||
      current.offset !== position.offset
    )
      return undefined;
    const { length, table, slot } = current;
    const lost = current.lost || (slot === 0 && !isIntact);
    const type = slot === 0 ? recordTypes.blobInline : recordTypes.blobFile;
    const chunks = slot === 0 ? [isIntact ? body : Buffer.concat([body], length)] : [];
    const fields = fieldsOf(key, type, encodeDescriptor(length, slot, table), chunks);
    return this.append(key, fields, { length, table, lost });
  }

  copyTombstone(key: BlobKey): Promise<void> | undefined {
    const { committer, blobStates } = this.options;
    // If the blob was stored again, its new record already supersedes the older ones.
    const copy = () =>
      blobStates.current(key) === undefined ? this.appendTombstone(key, committer) : undefined;
    return blobStates.decide('upkeep', key, copy);
  }
}
