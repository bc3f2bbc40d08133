/**
 * Stores image data as objects of the `service` project. Large images are split into `NAME`,
 * `NAME.1`, `NAME.2` and so on; all pieces but the last are `pieceBytes` long.
 */

import { createHash } from 'node:crypto';
import type { ContentStore } from '#cloud/image';
import { unlessMissing } from '#core/operations';
import type { StoredObject } from '#objects';
import { accountOf } from '#proxy/authenticator';
import { imageContainer, type ObjectStore } from '../../interfaces/storage-calls.ts';
import { ensureContainer } from './image-objects.ts';

const piecesMax = 4_096;

export function imageStore(
  objects: ObjectStore,
  project: string,
  pieceBytes = 4 * 1024 ** 3,
): ContentStore {
  const account = accountOf(project);
  // Created with the first image, to keep it out of the start.
  const container = () => ensureContainer(objects, account, imageContainer);
  return {
    put: async (name, body, lengthBytes) => {
      const at = await container();
      await objects.containers.makeInternal(at);
      if (lengthBytes !== undefined && lengthBytes <= pieceBytes) {
        const { info } = await objects.objects.put({
          container: at,
          name,
          isOwner: true,
          body,
          length: lengthBytes,
        });
        return { md5: info.etag };
      }
      const md5 = createHash('md5');
      const source = new PieceSource(body, (chunk) => md5.update(chunk));
      for (let piece = 0; piece === 0 || !(await source.ended()); piece++)
        await objects.objects.put({
          container: at,
          name: pieceName(name, piece),
          isOwner: true,
          body: source.take(pieceBytes),
        });
      return { md5: md5.digest('hex') };
    },
    open: async (name) => {
      const at = await container();
      const pieces = [await objects.objects.get({ container: at, name })];
      while (pieces.at(-1)?.info.size === pieceBytes && pieces.length < piecesMax) {
        const next = await unlessMissing(
          objects.objects.get({ container: at, name: pieceName(name, pieces.length) }),
        );
        if (next === undefined) break;
        pieces.push(next);
      }
      const sizeBytes = pieces.reduce((sum, { info }) => sum + info.size, 0);
      return { sizeBytes, read: (offset, length) => readPieces(pieces, offset, length) };
    },
    delete: async (name) => {
      const at = await container();
      // Delete the first piece last, so that an interrupted deletion stays discoverable.
      const { entries } = await objects.containers.list(at, {
        prefix: `${name}.`,
        limit: piecesMax,
      });
      for (const entry of entries)
        if (entry.prefix === undefined)
          await objects.objects.delete({ container: at, name: entry.name, isOwner: true });
      await objects.objects.delete({ container: at, name, isOwner: true });
    },
  };
}

const pieceName = (name: string, piece: number) => (piece === 0 ? name : `${name}.${piece}`);

async function* readPieces(
  pieces: readonly StoredObject[],
  offset: number,
  length: number,
): AsyncGenerator<Buffer> {
  let skip = offset;
  let left = length;
  for (const piece of pieces) {
    const take = Math.min(Math.max(piece.info.size - skip, 0), left);
    if (take > 0) yield* piece.read(skip, take);
    skip = Math.max(skip - piece.info.size, 0);
    left -= take;
  }
}

/** Splits one stream into consecutive streams of a given length. */
class PieceSource {
  private readonly iterator: AsyncIterator<Buffer>;
  private readonly seen: (chunk: Buffer) => void;
  private rest: Buffer | undefined;

  constructor(body: AsyncIterable<Buffer>, seen: (chunk: Buffer) => void) {
    this.iterator = body[Symbol.asyncIterator]();
    this.seen = seen;
  }

  async ended(): Promise<boolean> {
    return (await this.next()) === undefined;
  }

  private async next(): Promise<Buffer | undefined> {
    while (this.rest === undefined || this.rest.length === 0) {
      const { value, done } = await this.iterator.next();
      if (done === true) return undefined;
      this.seen(value);
      this.rest = value;
    }
    return this.rest;
  }

  async *take(bytes: number): AsyncGenerator<Buffer> {
    for (let left = bytes; left > 0;) {
      const chunk = await this.next();
      if (chunk === undefined) return;
      // Pass the chunk itself if possible: a view cannot be returned to the buffer pool.
      const piece = chunk.length <= left ? chunk : chunk.subarray(0, left);
      this.rest = chunk.subarray(piece.length);
      left -= piece.length;
      yield piece;
    }
  }
}
