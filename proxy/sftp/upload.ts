/**
 * A file that is open for writing: one PutObject, whose body is the writes in order.
 *
 * 1. `open` starts the request, and returns when S3 has allowed it and asks for the body.
 * 2. A write returns when S3 has taken its data. One that comes early waits in memory.
 * 3. `close` ends the body, and S3 commits the object. Any failure breaks the body instead.
 */
import { Buffer } from 'node:buffer';
import type { Shares } from '#common';
import type { BodyPace } from '../admission/ticket.ts';
import { guessContentType } from '../content-types.ts';
import type { S3Address } from '../s3/request/address.ts';
import { SubRequestBody } from '../sub-request-body.ts';
import { isPrefix, statFile } from './folders.ts';
import { Grant } from './grant.ts';
import { type Attributes, openFlags } from './packets.ts';
import { exists, noSuchFile, notAFile, notInPlace, Refusal, refusalOf, unless } from './refusal.ts';
import type { S3Requests } from './s3-requests.ts';

export interface UploadParts {
  readonly s3: S3Requests;
  /** The bytes of early writes and of stalled requests, by project. */
  readonly early: Shares;
  readonly account: string;
}

const fileBytesMax = 1024 ** 4;
const earlyBytesMax = 16 * 1024 ** 2;
/** An early write costs this much beyond its data. */
const writeOverheadBytes = 1024;

export class Upload {
  readonly path: S3Address;
  private readonly parts: UploadParts;
  private readonly body: SubRequestBody & { takenBytes: number; pace?: BodyPace };
  private readonly early = new Map<number, Buffer>();
  private readonly grant = new Grant();
  private earlyBytes = 0;
  /** The file would keep or get bytes up to here, so the writes must cover them. */
  private sizeMin = 0;
  /** The file exists, and nothing has changed it yet. */
  private isUntouched = false;
  private stored: Promise<void> = Promise.resolve();
  private failure: unknown;
  /** They pass each chunk to S3, and undefined for the end. */
  private offered = Promise.withResolvers<Buffer | undefined>();
  private wanted = Promise.withResolvers<void>();

  constructor(parts: UploadParts, path: S3Address) {
    this.parts = parts;
    this.path = path;
    const limits = { takenBytes: 0, bytesMax: fileBytesMax };
    this.body = Object.assign(new SubRequestBody(this.chunks(), undefined), limits);
  }

  get attributes(): Attributes {
    const size = this.isUntouched ? this.sizeMin : this.body.takenBytes;
    return { size, modifiedMs: this.parts.s3.parts.clock.nowUs() / 1000 };
  }

  async open(flags: number): Promise<void> {
    const isNew = await this.checkFlags(flags);
    const headers = {
      'transfer-encoding': 'chunked',
      'content-type': guessContentType(this.path.key),
      ...(isNew && { 'if-none-match': '*' }),
    };
    this.stored = this.parts.s3
      .send({ operation: 'PutObject', ...this.path, headers, body: this.body, grant: this.grant })
      .then(
        () => undefined,
        (error: unknown) => this.abort(error),
      );
    await this.wanted.promise;
    this.check();
  }

  async write(offset: number, data: Buffer): Promise<void> {
    this.check();
    if (data.length === 0) return;
    if (offset !== this.body.takenBytes) return this.keepEarly(offset, data);
    this.isUntouched = false;
    for (let next: Buffer | undefined = data; next; next = this.takeEarly()) {
      this.body.takenBytes += next.length;
      this.wanted = Promise.withResolvers();
      this.offered.resolve(next);
      await this.wanted.promise;
      this.check();
    }
  }

  resize(size: number): void {
    if (size < this.body.takenBytes) this.abort(notInPlace());
    this.check();
    this.isUntouched &&= size === this.sizeMin;
    this.sizeMin = size;
  }

  async close(): Promise<void> {
    const isWhole = this.early.size === 0 && this.body.takenBytes >= this.sizeMin;
    if (this.isUntouched && this.failure === undefined)
      return await this.discard(new Refusal('ok', 'The file was closed unchanged'));
    if (!isWhole) this.abort(notInPlace());
    await this.grant
      .check(this.parts.s3, 's3:PutObject')
      .catch((error: unknown) => this.abort(error));
    this.offered.resolve(undefined);
    await this.stored;
    this.check();
  }

  async discard(reason: Refusal): Promise<void> {
    this.abort(reason);
    await this.stored;
  }

  /** Returns true if the file must not exist when it is stored. */
  private async checkFlags(flags: number): Promise<boolean> {
    const { read, append, create, truncate, exclusive } = openFlags;
    if (this.path.key === '')
      throw new Refusal('denied', 'The root has only buckets. Put the file into one of them');
    const { s3 } = this.parts;
    // A key that may not list the folder may still upload.
    const isFolder = await isPrefix(s3, this.path).catch(unless('denied'));
    if (isFolder && !(await statFile(s3, this.path))) throw notAFile();
    if ((flags & (create | truncate | exclusive)) === (create | truncate)) return false;
    const found = await statFile(s3, this.path).catch((error: unknown) => {
      if (refusalOf(error).status !== 'denied') throw error;
      return 'hidden' as const;
    });
    if (found === undefined && !(flags & create)) throw noSuchFile();
    if (found === undefined || found === 'hidden')
      return found === 'hidden' || (flags & (append | exclusive)) !== 0;
    if (flags & exclusive) throw exists();
    if (flags & truncate) return false;
    // `scp` overwrites a file in place, and truncates it at the end.
    this.sizeMin = found.size ?? 0;
    this.isUntouched = true;
    if (this.sizeMin > 0 && flags & (read | append)) throw notInPlace();
    return false;
  }

  private keepEarly(offset: number, data: Buffer): void {
    const { early, account } = this.parts;
    const bytes = data.length + writeOverheadBytes;
    const isRewrite = offset < this.body.takenBytes || this.early.has(offset);
    if (isRewrite || (this.isUntouched && this.sizeMin > 0)) this.abort(notInPlace());
    else if (this.earlyBytes + bytes > earlyBytesMax || !early.tryTake(account, bytes))
      this.abort(new Refusal('unsupported', 'The writes are too far out of order. Use one stream'));
    this.check();
    this.isUntouched = false;
    this.earlyBytes += bytes;
    this.early.set(offset, Buffer.from(data));
  }

  private takeEarly(): Buffer | undefined {
    const data = this.early.get(this.body.takenBytes);
    if (this.early.delete(this.body.takenBytes))
      this.release((data?.length ?? 0) + writeOverheadBytes);
    return data;
  }

  private release(bytes: number): void {
    this.earlyBytes -= bytes;
    this.parts.early.release(this.parts.account, bytes);
  }

  private abort(error: unknown): void {
    this.failure ??= error;
    this.early.clear();
    this.release(this.earlyBytes);
    this.offered.resolve(undefined);
    this.wanted.resolve();
  }

  private check(): void {
    if (this.failure !== undefined) throw this.failure;
  }

  private async *chunks(): AsyncGenerator<Buffer> {
    for (;;) {
      this.check();
      this.body.pace?.pause();
      this.wanted.resolve();
      const chunk = await this.offered.promise;
      this.offered = Promise.withResolvers();
      await this.body.pace?.received(chunk?.length ?? 0);
      // Invariant: the body of a broken upload never ends normally.
      this.check();
      if (chunk === undefined) return;
      yield chunk;
    }
  }
}
