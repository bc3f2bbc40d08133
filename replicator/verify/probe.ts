/** Judges one blob or row by asking the devices for each of its replicas or fragments. */

import { giveBack } from '#common';
import {
  type BlobCondition,
  codeOfId,
  fragmentId,
  giveAllBack,
  type KeyHasher,
  placesOf,
  type RowRef,
  readPieces,
  stemOf,
} from '#quorum';
import { type BlobKey, blobReadBytesMax, longReadBytes } from '#wire';
import type { DeviceView, NoAnswer } from './device-view.ts';
import { placeOfRows } from './read-queue.ts';

/**
 * - `index`: asks the devices' indexes, and reads only what they have quarantined.
 * - `files`: also reads the last byte of each replica or fragment, since an index entry may outlive
 *   its file.
 * - `bytes`: reads everything, which verifies its checksums.
 */
export type Depth = 'index' | 'files' | 'bytes';

export interface ProbeParts {
  readonly view: DeviceView;
  readonly hasher: KeyHasher;
  readonly depth: Depth;
  readonly onRead?: ((bytes: number) => void) | undefined;
}

type Answer = 'good' | NoAnswer;

const intact: BlobCondition = { state: 'intact', isFound: true };
const statesBestFirst = ['intact', 'degraded', 'unavailable'] as const;

export async function probeBlob(parts: ProbeParts, id: string): Promise<BlobCondition> {
  const key = { id, hash: parts.hasher.ofBlob(stemOf(id)) };
  const [likely, other] = parts.view.hasBulk && codeOfId(id) === undefined ? placesOf(key) : [key];
  const first = await probePlace(parts, likely);
  if (other === undefined || first.state === 'intact') return first;
  const second = await probePlace(parts, other);
  const best = statesBestFirst.find((state) => [first.state, second.state].includes(state));
  return { state: best ?? 'lost', isFound: first.isFound || second.isFound };
}

async function probePlace(parts: ProbeParts, { id, hash }: BlobKey): Promise<BlobCondition> {
  const { view } = parts;
  const code = codeOfId(id);
  // Any replica is enough, or any k different fragments.
  const needed = code?.k ?? 1;
  const pieces =
    code === undefined
      ? view.primariesOf(hash).map((device) => ({ id, homes: [device] }))
      : view.fragmentHomes(code, hash).map((homes, at) => ({ id: fragmentId(id, at), homes }));
  // The scrub may have reached only one of several bad copies.
  const isSuspect = parts.depth === 'index' && pieces.some((one) => view.mayBeQuarantined(one.id));
  const probing = isSuspect ? { ...parts, depth: 'files' as const } : parts;
  const atHome = () =>
    Promise.all(pieces.map((one) => askOneByOne(probing, one.homes, { id: one.id, hash })));
  const first = await atHome();
  if (first.every((answer) => answer === 'good')) return intact;
  const good = new Set(pieces.filter((_, at) => first[at] === 'good').map((one) => one.id));
  if (good.size >= needed) return { state: 'degraded', isFound: true };
  const elsewhere = await search(probing, { id, hash }, good);
  // Repair copies a piece to its primary before deleting it elsewhere, so a second search misses no
  // piece.
  const second = good.size >= needed ? first : await atHome();
  for (const [at, one] of pieces.entries()) if (second[at] === 'good') good.add(one.id);
  if (good.size >= needed) return { state: 'degraded', isFound: true };
  const isFound = elsewhere || good.size > 0 || second.includes('corrupt');
  return { state: view.isUncertain ? 'unavailable' : 'lost', isFound };
}

/** Reads the row with its body. A replica that merely lags is left to repair. */
export async function probeRow(
  { view, hasher, onRead }: ProbeParts,
  { table, partition, sort }: RowRef,
): Promise<BlobCondition> {
  const key = { table, partition, sort, hash: hasher.ofPartition(table, partition) };
  const read = (device: number) =>
    view.ask(device, async (service): Promise<Answer> => {
      const row = await service.readRow(key, { body: true });
      if (row?.body !== undefined) giveBack(row.body);
      onRead?.(row?.bodyLength ?? 0);
      return row === undefined || row.deleted ? 'absent' : 'good';
    });
  const answers = await Promise.all(
    view
      .primariesOf(key.hash)
      .map((device) => view.queueRead(device, placeOfRows, () => read(device))),
  );
  if (!answers.includes('corrupt')) return { state: 'intact', isFound: answers.includes('good') };
  if (answers.includes('good')) return { state: 'degraded', isFound: true };
  return {
    state: answers.includes('away') && view.isUncertain ? 'unavailable' : 'lost',
    isFound: true,
  };
}

/** Adds the pieces on any device to `good`. True if a device lists a piece, intact or not. */
async function search(
  parts: ProbeParts,
  { id, hash }: BlobKey,
  good: Set<string>,
): Promise<boolean> {
  const { view } = parts;
  const code = codeOfId(id);
  // Fragments sort right after their blob's first 32 digits.
  const request = { after: { id: stemOf(id), hash }, until: hash + 1, limit: 128 };
  const listed = async (device: number): Promise<readonly BlobKey[]> => {
    const answer = await view.ask(device, async (service) =>
      code === undefined ? [await service.statBlob({ id, hash })] : service.listBlobs(request),
    );
    if (typeof answer === 'string') return [];
    return answer.flatMap((one) => (one?.id.startsWith(id) ? { id: one.id, hash } : []));
  };
  const found = await Promise.all(
    view.devices.map(async (device) => {
      const keys = await listed(device);
      for (const key of keys)
        if (!good.has(key.id) && (await askFor(parts, device, key)) === 'good') good.add(key.id);
      return keys.length > 0;
    }),
  );
  return found.includes(true);
}

async function askOneByOne(parts: ProbeParts, devices: readonly number[], key: BlobKey) {
  let worst: Answer = 'absent';
  for (const device of devices) {
    const answer = await askFor(parts, device, key);
    if (answer === 'good') return answer;
    if (answer !== 'absent') worst = answer;
  }
  return worst;
}

async function askFor(parts: ProbeParts, device: number, key: BlobKey): Promise<Answer> {
  const { view, depth, onRead } = parts;
  const info = await view.ask(device, (service) => service.statBlob(key));
  if (info === undefined || typeof info === 'string') return info ?? 'absent';
  if (depth === 'index' && !view.mayBeQuarantined(key.id)) return 'good';
  const { length } = info;
  const readFrom = async (offset: number, runBytes: number): Promise<Answer> => {
    for (let at = offset; at < length; at += runBytes) {
      const bytes = Math.min(runBytes, length - at);
      const pieces = await view.ask(device, (service) => readPieces(service, key, at, bytes));
      if (typeof pieces === 'string') return pieces;
      giveAllBack(pieces);
      onRead?.(bytes);
    }
    return 'good';
  };
  if (depth !== 'bytes') return readFrom(Math.max(0, length - 1), 1);
  const runBytes = view.hasHardDisks ? longReadBytes : blobReadBytesMax;
  return view.queueRead(device, info, () => readFrom(0, runBytes));
}
