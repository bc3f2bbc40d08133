/** A file that is open for reading. Reads that are nearly in order share one GetObject. */
import type { Buffer } from 'node:buffer';
import { assert, giveBack, type SpareMemory } from '#common';
import { S3Failure } from '../s3/reply/s3-failure.ts';
import type { S3Address } from '../s3/request/address.ts';
import { attributesIn } from './folders.ts';
import { Grant, recheckMs } from './grant.ts';
import { Refusal } from './refusal.ts';
import type { Answer, S3Requests } from './s3-requests.ts';

/** How far a read may be from the previous one. Go's client has 2 MiB of reads in flight. */
const reorderBytesMax = 2 * 1024 ** 2;

export class Download {
  readonly attributes: ReturnType<typeof attributesIn>;
  private readonly s3: S3Requests;
  private readonly path: S3Address;
  private readonly grant: Grant;
  private checkedMs: number;
  private answer: Answer | undefined;
  /** The bytes from `start` to `end`. */
  private readonly chunks: Buffer[] = [];
  private start = 0;
  private end = 0;
  private expectedOffset = 0;
  /** For a client that reads out of order. Without it, each such read is a new request. */
  private spare: SpareMemory | undefined;

  static async open(s3: S3Requests, path: S3Address): Promise<Download> {
    if (path.key === '') throw new Refusal('failure', 'The path is a folder, and not a file');
    const grant = new Grant();
    const answer = await s3.open({ operation: 'GetObject', ...path, grant });
    const download = new Download(s3, path, answer, grant);
    if (download.attributes.size === 0) await download.close();
    return download;
  }

  private constructor(s3: S3Requests, path: S3Address, answer: Answer, grant: Grant) {
    this.grant = grant;
    this.checkedMs = s3.parts.clock.monotonicMs();
    this.s3 = s3;
    this.path = path;
    this.answer = answer;
    this.attributes = attributesIn(answer.headers);
  }

  /** The result is valid until the next call, and undefined at the end of the file. */
  async read(offset: number, length: number): Promise<Buffer[] | undefined> {
    if (offset >= this.attributes.size) return undefined;
    const until = Math.min(offset + length, this.attributes.size);
    if (offset !== this.expectedOffset) this.spare ??= this.s3.takeSpare(2 * reorderBytesMax);
    const keptBytes = this.spare ? reorderBytesMax : 0;
    this.expectedOffset = until;
    try {
      await this.recheck();
      const isNear = offset >= this.start && offset <= this.end + keptBytes;
      if (!isNear || this.answer === undefined) await this.seek(offset);
      this.dropBefore(offset - keptBytes);
      while (this.end < until) await this.pull();
    } catch (error) {
      await this.close();
      throw error;
    }
    let at = this.start;
    return this.chunks.flatMap((chunk) => {
      const part = chunk.subarray(Math.max(0, offset - at), Math.max(0, until - at));
      at += chunk.length;
      return part.length > 0 ? [part] : [];
    });
  }

  /** Frees its memory. A later read begins a new request. */
  async close(): Promise<void> {
    this.spare?.release();
    this.spare = undefined;
    await this.endRequest();
  }

  private async recheck(): Promise<void> {
    const nowMs = this.s3.parts.clock.monotonicMs();
    if (nowMs < this.checkedMs + recheckMs) return;
    await this.grant.check(this.s3, 's3:GetObject');
    this.checkedMs = nowMs;
  }

  private async seek(offset: number): Promise<void> {
    await this.endRequest();
    this.start = this.end = offset;
    const headers = { range: `bytes=${offset}-`, 'if-match': this.attributes.etag };
    try {
      this.answer = await this.s3.open({ operation: 'GetObject', ...this.path, headers });
    } catch (error) {
      if (!(error instanceof S3Failure) || error.s3Code !== 'PreconditionFailed') throw error;
      throw new Refusal('failure', 'The file was replaced while it was open. Download it again');
    }
  }

  private async pull(): Promise<void> {
    const chunk = await this.answer?.next();
    assert(chunk !== undefined, 'a response has the bytes that it announced');
    this.chunks.push(chunk);
    this.end += chunk.length;
    // The request stays open, since its memory covers the last chunk.
    if (this.end >= this.attributes.size) await this.answer?.next();
  }

  private dropBefore(offset: number): void {
    for (
      let [first] = this.chunks;
      first && this.start + first.length <= offset;
      [first] = this.chunks
    ) {
      this.start += first.length;
      this.chunks.shift();
      giveBack(first);
    }
  }

  private async endRequest(): Promise<void> {
    this.dropBefore(this.end);
    const { answer } = this;
    this.answer = undefined;
    await answer?.close();
  }
}
