/** The storage and the gateway's folder that release 0.7 left (`golden/record-crash.ts`). */
import * as fs from 'node:fs';
import { join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import { MemoryDisk } from '#common';
import type { RowRef } from '#quorum';
import type { Durability } from '../engine/head/head.ts';
import { MemoryStore } from './memory-store.ts';

interface Recorded {
  readonly content: string;
  readonly rows: readonly (readonly [RowRef, string])[];
  readonly blobs: readonly (readonly [string, string])[];
  readonly files: readonly (readonly [string, string])[];
}

const bytesOf = (hex: string) => Buffer.from(hex, 'hex');

/** `content` is what the volume `volumeId` had at its last flush. */
export async function crashedRelease(durability: Durability) {
  const path = join(import.meta.dirname, '../golden/releases/0.7-crash.json.gz');
  const recorded: Recorded = JSON.parse(String(gunzipSync(fs.readFileSync(path))))[durability];
  const [store, disk] = [new MemoryStore(), new MemoryDisk()];
  for (const [ref, meta] of recorded.rows)
    await store.tables.put(ref, { meta: bytesOf(meta), bytes: 0, body: bytesOf('') });
  for (const [blob, hex] of recorded.blobs) store.contents.set(blob, bytesOf(hex));
  await disk.makeDirectory('/log');
  for (const [name, hex] of recorded.files) {
    const file = await disk.open(`/log/${name}`, 'create');
    await file.writeSynced([bytesOf(hex)], 0);
    await file.close();
  }
  await disk.syncDirectory('/log');
  await disk.syncDirectory('/');
  return { store, disk, content: bytesOf(recorded.content) };
}
