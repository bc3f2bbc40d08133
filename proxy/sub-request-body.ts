/** The body of a request that the process makes to its own handlers. */
import { objectFailure } from '#objects';
import { type ExchangeBody, singleChunk } from './exchange.ts';

export class SubRequestBody implements ExchangeBody {
  readonly length: number | undefined;
  private readonly source: AsyncIterable<Buffer>;
  private done = false;

  constructor(source: Buffer | AsyncIterable<Buffer>, length: number | undefined) {
    this.length = Buffer.isBuffer(source) ? source.length : length;
    this.source = Buffer.isBuffer(source) ? singleChunk(source) : source;
  }

  get isDone(): boolean {
    return this.done;
  }

  async whole(maxBytes: number): Promise<Buffer> {
    const chunks: Buffer[] = [];
    let bytes = 0;
    for await (const chunk of this) {
      bytes += chunk.length;
      if (bytes > maxBytes)
        throw objectFailure(
          'body-too-large',
          'The request body exceeds the size limit of this operation. Send less data',
          {
            facts: { max: maxBytes },
          },
        );
      chunks.push(chunk);
    }
    return Buffer.concat(chunks, bytes);
  }

  async *[Symbol.asyncIterator](): AsyncIterator<Buffer> {
    yield* this.source;
    this.done = true;
  }
}
