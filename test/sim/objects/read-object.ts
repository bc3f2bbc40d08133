/** Reads a whole object and identifies the write that produced it. */
import { Buffer } from 'node:buffer';
import { isFailure } from '#common';
import type { ObjectRef, ObjectService, StoredObject, VersionChoice } from '#objects';
import type { Contents } from './contents.ts';

export type ReadResult =
  | { readonly write: number | undefined }
  /** The object exists, but its data is wrong or missing. */
  | { readonly wrong: string };

const absent = new Set(['object-missing', 'version-missing', 'delete-marker']);

async function bytesOf(object: StoredObject): Promise<Buffer> {
  const pieces: Buffer[] = [];
  for await (const piece of object.read(0, object.info.size)) pieces.push(Buffer.from(piece));
  return Buffer.concat(pieces);
}

export async function readObject(
  service: ObjectService,
  contents: Contents,
  ref: ObjectRef,
  choice: VersionChoice = {},
): Promise<ReadResult> {
  let before: string | undefined;
  for (;;) {
    let object: StoredObject;
    try {
      object = await service.objects.get(ref, choice);
    } catch (error) {
      if (isFailure(error) && absent.has(error.code)) return { write: undefined };
      throw error;
    }
    const { etag, size, modifiedUs, system } = object.info;
    const now = JSON.stringify([etag, size, modifiedUs, system]);
    try {
      const write = contents.writeOf(await bytesOf(object));
      return write === undefined ? { wrong: `wrong bytes, ${size} of them` } : { write };
    } catch (error) {
      if (!isFailure(error, 'missing')) throw error;
      // If the object was replaced during the read, retry with the new row.
      if (before === now) return { wrong: `${error.code}, and its row is there` };
      before = now;
    }
  }
}
