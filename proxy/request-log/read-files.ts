/** Lists and reads the files of the request log, which may be deleted at any time. */
import { Buffer } from 'node:buffer';
import { join } from 'node:path';
import type { Disk } from '#common';
import { isFailure } from '#common/failure';
import { type Block, blocksIn, type RequestStream } from './blocks.ts';

export interface StreamFolder {
  readonly disk: Disk;
  readonly path: string;
  readonly stream: RequestStream;
}

export interface ListedFile {
  readonly path: string;
  /** When the file was created. This time names the file. */
  readonly startMs: number;
}

export const logFileName = (stream: RequestStream, startMs: number): string =>
  `${stream}-${String(startMs).padStart(15, '0')}.bin`;

/** Oldest first. */
export async function listLogFiles({ disk, path, stream }: StreamFolder): Promise<ListedFile[]> {
  const entries = (await unlessGone(disk.list(path))) ?? [];
  return entries.flatMap(({ name }) => {
    const startMs = Number(/-(\d{15})\.bin$/.exec(name)?.[1]);
    return name === logFileName(stream, startMs) ? [{ path: join(path, name), startMs }] : [];
  });
}

export async function readBlocks(
  disk: Disk,
  path: string,
  { from = 0, to = Number.POSITIVE_INFINITY }: { readonly from?: number; readonly to?: number },
): Promise<Block[]> {
  const file = await unlessGone(disk.open(path, 'read'));
  if (file === undefined) return [];
  try {
    const bytes = Buffer.alloc(Math.max(0, Math.min(to, await file.size()) - from));
    return blocksIn(bytes.subarray(0, await file.read(bytes, from)), from);
  } finally {
    await file.close();
  }
}

export const unlessGone = <T>(work: Promise<T>): Promise<T | undefined> =>
  work.catch((error: unknown) => {
    if (isFailure(error, 'missing')) return undefined;
    throw error;
  });
