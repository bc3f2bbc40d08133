/**
 * The `aws-chunked` framing that SDKs wrap bodies in, decoded without copying the data:
 *
 *   hex-size[;chunk-signature=…]\r\n data \r\n   any number of times
 *   0[;chunk-signature=…]\r\n                    the last
 *   [name:value\r\n …]                           trailers, where the payload mode has them
 *   \r\n
 *
 * In trailers minio-go ends each line with \n alone. Then an empty line more follows: before the
 * trailers' signature where there is one, else at the end.
 *
 * Chunks flow on before their signature is known; a wrong one throws before the body's end is
 * reached, and a body without an end is never stored.
 */

import { lendParts } from '#common';
import { trimBlanks } from '#common/http/header-text';
import type { BodyFraming } from '#objects';
import { S3Failure } from '../reply/s3-failure.ts';
import { type ChunkVerifier, trailerSignature } from './chunk-signature.ts';

export interface ChunkedOptions {
  /** `x-amz-decoded-content-length`. */
  readonly decodedLength: number;
  readonly hasTrailers: boolean;
  /** Absent where chunks are not signed. */
  readonly verifier?: ChunkVerifier;
}

type State = 'size' | 'data' | 'data-end' | 'trailer' | 'after-trailer' | 'done';

const lineBytesMax = 4096;
const trailersMax = 20;
const carriageReturn = 0x0d;
const newline = 0x0a;

function malformed(message: string): S3Failure {
  return new S3Failure('InvalidChunkSizeError', { message });
}

/** An incremental, synchronous decoder. `end` must be called last. */
export class AwsChunkedDecoder implements BodyFraming {
  /** Lower-case names; complete after `end`. */
  readonly trailers = new Map<string, string>();
  private readonly options: ChunkedOptions;
  private state: State = 'size';
  private line = '';
  private left = 0;
  private decoded = 0;
  private signature = '';
  /** An extra empty line is expected, because a trailer ended with a bare newline. */
  private owesGap = false;

  constructor(options: ChunkedOptions) {
    this.options = options;
  }

  get leftBytes(): number {
    return this.options.decodedLength - this.decoded + this.left;
  }

  push(input: Buffer): Buffer[] {
    const out: Buffer[] = [];
    let at = 0;
    while (at < input.length) {
      if (this.state === 'done')
        throw malformed(
          'The aws-chunked body has data after its final chunk. Check Content-Length.',
        );
      at = this.state === 'data' ? this.takeData(input, at, out) : this.takeLine(input, at);
    }
    return out;
  }

  /** Throws unless the framing is complete and the data has the declared length. */
  end(): void {
    const isWhole = this.state === 'done' || this.state === 'after-trailer';
    if (!isWhole || this.decoded !== this.options.decodedLength)
      throw new S3Failure('IncompleteBody');
  }

  private takeData(input: Buffer, at: number, out: Buffer[]): number {
    const end = Math.min(input.length, at + this.left);
    const piece = at === 0 && end === input.length ? input : input.subarray(at, end);
    this.options.verifier?.update(piece);
    this.left -= piece.length;
    if (this.left === 0) {
      this.options.verifier?.endChunk(this.signature);
      this.state = 'data-end';
    }
    out.push(piece);
    return end;
  }

  private takeLine(input: Buffer, at: number): number {
    const end = input.indexOf(newline, at);
    const stop = end < 0 ? input.length : end;
    if (this.line.length + stop - at > lineBytesMax)
      throw malformed(
        'A chunk header or trailer of the aws-chunked body is too long. The limit is 4 KiB.',
      );
    this.line += input.toString('latin1', at, stop);
    if (end < 0) return stop;
    const line = this.withoutReturn(this.line);
    this.line = '';
    this.acceptLine(line);
    return end + 1;
  }

  private withoutReturn(line: string): string {
    if (line.charCodeAt(line.length - 1) === carriageReturn) return line.slice(0, -1);
    if (line === '' || this.state !== 'trailer' || !this.options.hasTrailers)
      throw malformed('Each chunk header and trailer of an aws-chunked body must end with CRLF.');
    this.owesGap = true;
    return line;
  }

  private acceptLine(line: string): void {
    switch (this.state) {
      case 'size':
        this.acceptSize(line);
        return;
      case 'data-end':
        if (line !== '')
          throw malformed(
            'A chunk of the aws-chunked body is longer than its declared size. Correct the size in its header.',
          );
        this.state = 'size';
        return;
      case 'trailer':
        if (line === '') this.acceptEnd();
        else this.acceptTrailer(line);
        return;
      case 'after-trailer':
        if (line !== '')
          throw malformed(
            'The aws-chunked body has data after its final chunk. Check Content-Length.',
          );
        this.state = 'done';
        return;
      case 'data':
      case 'done':
        throw malformed('The aws-chunked body has invalid framing. Check the chunk sizes.');
    }
  }

  private acceptSize(line: string): void {
    const semicolon = line.indexOf(';');
    const digits = semicolon < 0 ? line : line.slice(0, semicolon);
    if (!/^[0-9a-fA-F]{1,12}$/.test(digits))
      throw malformed('Each chunk size of an aws-chunked body must be a hexadecimal number.');
    const size = Number.parseInt(digits, 16);
    this.decoded += size;
    if (this.decoded > this.options.decodedLength) throw new S3Failure('IncompleteBody');
    this.signature = this.chunkSignature(line, semicolon);
    this.left = size;
    if (size > 0) {
      this.state = 'data';
      return;
    }
    this.options.verifier?.endChunk(this.signature);
    this.state = 'trailer';
  }

  private chunkSignature(line: string, semicolon: number): string {
    if (this.options.verifier === undefined) return '';
    const match =
      semicolon < 0 ? null : /^;chunk-signature=([0-9a-f]{64})$/.exec(line.slice(semicolon));
    if (match?.[1] === undefined)
      throw malformed('Each chunk of a signed aws-chunked body must have a chunk-signature.');
    return match[1];
  }

  private acceptTrailer(line: string): void {
    const colon = line.indexOf(':');
    if (this.options.hasTrailers && colon < 1) throw new S3Failure('MalformedTrailerError');
    if (colon < 1 || !this.options.hasTrailers)
      throw malformed(
        'The aws-chunked body ends with an unexpected line. Only trailers of the form name:value may follow the final chunk.',
      );
    if (this.trailers.size >= trailersMax)
      throw malformed(
        'The aws-chunked body has too many trailers. Send only those listed in x-amz-trailer.',
      );
    const name = trimBlanks(line.slice(0, colon)).toLowerCase();
    if (this.trailers.has(name))
      throw malformed('The aws-chunked body has a duplicate trailer. Send each trailer once.');
    this.trailers.set(name, trimBlanks(line.slice(colon + 1)));
  }

  private acceptEnd(): void {
    const { hasTrailers, verifier } = this.options;
    const { owesGap } = this;
    this.owesGap = false;
    if (owesGap && verifier !== undefined && !this.trailers.has(trailerSignature)) return;
    if (hasTrailers) verifier?.endTrailers(this.trailers);
    this.state = owesGap ? 'after-trailer' : 'done';
  }
}

/** Yields the data. Throws on invalid framing, a wrong signature or truncation. */
export async function* decodeAwsChunked(
  source: AsyncIterable<Buffer>,
  decoder: AwsChunkedDecoder,
): AsyncGenerator<Buffer, void, undefined> {
  for await (const piece of source) {
    const parts = decoder.push(piece);
    lendParts(piece, parts);
    yield* parts;
  }
  decoder.end();
}
