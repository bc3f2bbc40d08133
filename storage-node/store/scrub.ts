/**
 * Verifies all stored data, bypassing every cache. A pass reads:
 *
 * 1. the log files, sequentially, since each record has its own checksums;
 * 2. the blob files, in index order;
 * 3. the indexed records near any damage in the log. Corrupt content is quarantined, and corrupt
 *    headers are rewritten.
 *
 * An unreadable sector counts as damage and does not stop the pass, as long as the disk reads
 * others. The cursor is a log position or the last index key. Log files created during a pass are
 * left to the next.
 */

import { giveBack, isFailure } from '#common';
import { blobReadBytesMax, type DeviceScanReply, emptyDeviceScan, longReadBytes } from '#wire';
import { encodeBlobHeader } from '../blobs/blob-file.ts';
import { isIntact } from '../blobs/is-intact.ts';
import type { Slots } from '../blobs/slots.ts';
import { blobKeyOf, rowKeyOf } from '../index/keys.ts';
import { wholeBlocks } from '../log/group-buffer.ts';
import { type LogPosition, logHeaderBytes } from '../log/log.ts';
import type { RecordHeads } from '../log/record-heads.ts';
import { SuspectRegions } from '../log/suspect-regions.ts';
import { walkLog } from '../log/walk-log.ts';
import type { BadSectors } from './bad-sectors.ts';
import { type BlobState, decodeBlobState } from './blobs/blob-state.ts';
import type { LogRecordParts } from './compaction/live-records.ts';
import { fenceRecord } from './fences.ts';
import { partsOf, type WalkedRecord } from './recovery.ts';
import { decodePromise } from './rows/registers.ts';
import { decodeRowState } from './rows/row-entry.ts';
import { recordLength } from './rows/row-state.ts';

export interface ScrubParts extends LogRecordParts {
  readonly heads: RecordHeads;
  readonly slots: Slots;
  readonly badSectors: BadSectors;
  readonly onIndexDamage: () => void;
  readonly onDeadDamage: (file: number) => void;
}

const entriesMax = 500;
/** The log, and then the index prefixes of blobs, rows, fences and promises. */
const sections = 'lbrep';
/** Requests wait while a piece of the log is verified. */
const pieceBytes = 256 * 1024;

interface Checked {
  readonly bytes: number;
  readonly good: boolean;
}

const unread: Checked = { bytes: 0, good: true };

export class Scrub {
  private readonly parts: ScrubParts;
  private readonly suspects: SuspectRegions;
  private lastFile: number | undefined;
  /** Adapts to a step's progress, so that large blobs do not each cost a full page of entries. */
  private pageEntries = entriesMax;

  constructor(parts: ScrubParts) {
    this.parts = parts;
    this.suspects = new SuspectRegions(parts.index);
  }

  async step(after: string | undefined, bytesMax: number): Promise<DeviceScanReply> {
    await this.suspects.load();
    const at = Math.max(0, sections.indexOf(after?.charAt(0) ?? ''));
    const section = sections.charAt(at);
    if (after === undefined || section !== 'l') this.lastFile = undefined;
    if (section === 'l') return this.readLog(positionOf(after), bytesMax);
    if (section !== 'b' && !this.suspects.hasAny) return emptyDeviceScan;
    const { entries } = await this.parts.index.scan({
      from: after ?? section,
      afterFrom: after !== undefined,
      until: String.fromCharCode(section.charCodeAt(0) + 1),
      limit: this.pageEntries,
    });
    let records = 0;
    let bytes = 0;
    let bad = 0;
    let last: string | undefined;
    let passed = 0;
    for (const [name, text] of entries) {
      if (bytes >= bytesMax) break;
      const checked = await this.check(section, name, text);
      records += Number(checked !== unread);
      bytes += checked.bytes;
      bad += Number(!checked.good);
      last = name;
      passed += 1;
    }
    this.pageEntries = passed === 0 ? entriesMax : Math.min(entriesMax, 2 * passed);
    // The prefix alone sorts before every key that starts with it.
    const next = last ?? (sections.charAt(at + 1) || undefined);
    if (next === undefined)
      for (const file of await this.suspects.settle()) this.parts.onDeadDamage(file);
    return { ...emptyDeviceScan, next, records, bytes, bad };
  }

  /** Damage is only recorded here. It is counted once the index shows that it is live. */
  private async readLog(from: LogPosition, bytesMax: number): Promise<DeviceScanReply> {
    const { log, ledger, seed } = this.parts;
    this.lastFile ??= log.lastNumber;
    const number = log.next(from.file);
    const file = number === undefined || number > this.lastFile ? undefined : log.pin(number);
    if (number === undefined || file === undefined) return { ...emptyDeviceScan, next: 'b' };
    // A saved cursor may belong to the disk that this one has replaced.
    const isResumed = number === from.file && from.offset <= log.endOf(number);
    const start = Math.max(logHeaderBytes, isResumed ? from.offset : 0);
    const isDead = (offset: number) => ledger.dead.has(number, offset);
    const range = {
      from: start,
      end: log.endOf(number),
      pieceBytes,
      firstPieceBytes: Math.max(pieceBytes, Math.min(bytesMax, longReadBytes)),
      isDead: (offset: number) => offset < start + bytesMax && isDead(offset),
    };
    let records = 0;
    let end = start;
    let yieldedAt = start;
    try {
      for await (const entry of walkLog(file.file, range, seed)) {
        const length = entry.kind === 'gap' ? entry.length : entry.head.length;
        // A dead record's header matters too: an index rebuild must be able to identify it.
        if (entry.kind === 'gap' || (!isDead(entry.offset) && !isGood(entry)))
          await this.suspects.add({ file: number, offset: entry.offset }, length);
        records += 1;
        end = entry.offset + length;
        if (end - yieldedAt > pieceBytes) {
          yieldedAt = end;
          await new Promise(setImmediate);
        }
        if (end - start < bytesMax) continue;
        return { ...emptyDeviceScan, next: `l${number}/${end}`, records, bytes: end - start };
      }
    } catch (error) {
      await this.parts.badSectors.checkIsLocal(error);
      // The failed read started before this offset.
      const until = wholeBlocks(start + bytesMax + pieceBytes);
      await this.suspects.add({ file: number, offset: end }, until - end);
      const next = until < range.end ? `l${number}/${until}` : `l${number + 1}`;
      return { ...emptyDeviceScan, next, records, bytes: end - start };
    } finally {
      await log.unpin(file);
    }
    // A truncated file may be shorter than its header.
    const bytes = Math.max(0, range.end - start);
    return { ...emptyDeviceScan, next: `l${number + 1}`, records, bytes };
  }

  /** Verifies suspect content again, and calls `onUnreadable` for a bad sector. */
  private async recheck(
    verify: () => Promise<boolean>,
    onUnreadable: (() => Promise<void>) | undefined,
  ): Promise<boolean> {
    try {
      return await verify();
    } catch (error) {
      await this.parts.badSectors.checkIsLocal(error);
      await onUnreadable?.();
      return false;
    }
  }

  private async check(section: string, name: string, text: string): Promise<Checked> {
    switch (section) {
      case 'b':
        return this.checkBlob(name, text);
      case 'r':
        return this.checkRow(name, text);
      case 'e': {
        const scope = name.slice(1);
        const verify = () => this.parts.fences.verify(scope, text, this.parts);
        return this.ifSuspect(fenceRecord(scope, text), text.length, verify);
      }
      default: {
        const verify = () => this.parts.rows.verifyPromise(rowKeyOf(name.slice(1)), text);
        return this.ifSuspect(decodePromise(text), text.length, verify);
      }
    }
  }

  private async ifSuspect(
    position: LogPosition,
    bytes: number,
    verify: () => Promise<boolean>,
    onUnreadable?: () => Promise<void>,
  ): Promise<Checked> {
    if (!this.suspects.has(position)) return unread;
    const good = await this.recheck(verify, onUnreadable);
    if (!good) this.suspects.foundBad(position.file);
    return { bytes, good };
  }

  private async checkRow(name: string, text: string): Promise<Checked> {
    const row = decodeRowState(name, text);
    if (row === undefined) {
      this.parts.onIndexDamage();
      return { bytes: text.length, good: false };
    }
    if (row.lost) return unread;
    const { rows, badSectors } = this.parts;
    const key = rowKeyOf(name);
    const onUnreadable = async () => {
      if (await rows.rewrite(key, row, { meta: undefined, body: undefined })) return;
      if (badSectors.hasCopies()) await rows.records.quarantine(key, row);
      else badSectors.add(name);
    };
    return this.ifSuspect(row, recordLength(row), () => rows.verify(key, row), onUnreadable);
  }

  private async checkBlob(name: string, text: string): Promise<Checked> {
    const blob = decodeBlobState(name, text);
    if (blob === undefined) {
      this.parts.onIndexDamage();
      return { bytes: text.length, good: false };
    }
    if (blob.lost) return unread;
    const verify = () => this.isWhole(name, blob);
    const quarantine = async () => {
      if (this.parts.badSectors.hasCopies())
        await this.parts.blobs.quarantine(blobKeyOf(name), blob);
    };
    if (blob.slot === 0 || this.suspects.has(blob))
      return this.ifSuspect(blob, blob.length, verify, quarantine);
    const good =
      (await this.passesQuickCheck(name, blob)) || (await this.recheck(verify, quarantine));
    return { bytes: blob.length, good };
  }

  /** Reads the file once. `isWhole` determines what is wrong and whether the blob still exists. */
  private async passesQuickCheck(
    name: string,
    { slot, length, table }: BlobState,
  ): Promise<boolean> {
    const header = encodeBlobHeader({ ...blobKeyOf(name), length, table });
    try {
      return await this.parts.slots.peek(slot, (file) => isIntact(file, { header, length, table }));
    } catch (error) {
      if (isFailure(error, 'missing') || isFailure(error, 'unreachable')) return false;
      throw error;
    }
  }

  private async isWhole(name: string, blob: BlobState): Promise<boolean> {
    const key = blobKeyOf(name);
    try {
      for (let offset = 0; offset < blob.length; offset += blobReadBytesMax)
        giveBack(
          await this.parts.blobs.read(key, { offset, length: blobReadBytesMax, isDirect: true }),
        );
      return await this.parts.blobs.verifyHeads(key, blob);
    } catch (error) {
      // A blob that was deleted meanwhile passes.
      if (!isFailure(error, 'corrupt') && !isFailure(error, 'missing')) throw error;
      return isFailure(error, 'missing');
    }
  }
}

/** Parses a log cursor: `l`, the file number, and optionally `/` and the next offset. */
function positionOf(cursor: string | undefined): LogPosition {
  const [, file = '0', offset = '0'] = /^l(\d+)(?:\/(\d+))?$/.exec(cursor ?? '') ?? [];
  return { file: Number(file), offset: Number(offset) };
}

function isGood(entry: WalkedRecord): boolean {
  const { meta, body } = partsOf(entry);
  return meta !== undefined && body !== undefined;
}
