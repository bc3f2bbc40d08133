/** A multipart upload by a client that retries or aborts after an unknown outcome. */

import type { Random, VirtualClock } from '#common';
import type { ObjectRef, ObjectService } from '#objects';
import type { RecordedSteps } from '../simulation/record.ts';
import type { Contents } from './contents.ts';
import type { KeyHistory } from './key-history.ts';
import { ignoringFailures, refusedBy } from './refused-by.ts';
import { completes } from './versions-model.ts';

const partsMax = 3;
const triesMax = 4;
/** Delays between retries. The last exceeds the deletion delay of blobs. */
const restsMs = [12_000, 12_000, 150_000];

type Work<T> = (service: ObjectService, ref: ObjectRef) => Promise<T>;

interface Uploader {
  readonly parts: {
    readonly random: Random;
    readonly contents: Contents;
    readonly time: VirtualClock;
  };
  length(): number;
  some<T>(from: readonly T[]): T;
  ask<T>(name: KeyHistory, run: Work<T>): Promise<T | 'died'>;
  change<T>(name: KeyHistory, run: Work<T>, kind: 'long'): Promise<T | 'died'>;
  record<T>(name: KeyHistory, what: string, steps: RecordedSteps<T>): Promise<T | undefined>;
}

interface Part {
  readonly number: number;
  readonly etag: string;
}

export async function completeUpload(client: Uploader, name: KeyHistory): Promise<void> {
  const { random, contents, time } = client.parts;
  const { write, bytes } = contents.make(client.length());
  const uploadId = await ignoringFailures(() =>
    client.ask(name, async ({ uploads }, ref) => (await uploads.create(ref, {})).uploadId),
  );
  if (uploadId === undefined) return;
  const parts: Part[] = [];
  const step = Math.ceil(bytes.length / (1 + random.below(partsMax)));
  for (let at = 0; at < bytes.length; at += step) {
    const number = parts.length + 1;
    const piece = bytes.subarray(at, at + step);
    // Some send a part twice, and only the last one counts.
    const bodies = random.below(6) === 0 ? [piece.subarray(1), piece] : [piece];
    for (const body of bodies) {
      const part = await ignoringFailures(() =>
        client.ask(name, ({ uploads }, ref) => uploads.putPart({ ...ref, uploadId, number, body })),
      );
      if (part === undefined) return;
      parts[number - 1] = { number, etag: part.etag };
    }
  }
  for (let tries = 0; tries < triesMax; tries++) {
    const outcome = await client.record(name, `complete ${write}`, {
      run: () =>
        client.change(
          name,
          ({ uploads }, ref) =>
            uploads
              .complete({ ...ref, uploadId, parts })
              .catch((error: unknown) => refusedBy(error, 'upload-missing')),
          'long',
        ),
      // An earlier try completed the upload, and its object has been replaced since.
      apply: (done) => (done === 'refused' ? (state) => ({ next: state }) : completes(write)),
      maybe: completes(write),
      say: (done) => (done === 'refused' ? 'refused' : (done.info.versionId ?? '')),
    });
    if (outcome === 'refused') return;
    if (outcome !== undefined) return name.noteId(outcome.info.versionId, write);
    if (name.openChanges > 1 || random.below(3) === 0) break;
    await time.sleep(random.unit() * client.some(restsMs));
  }
  // SDKs abort failed uploads automatically.
  if (random.below(3) > 0)
    await ignoringFailures(() =>
      client.ask(name, ({ uploads }, ref) => uploads.abort({ ...ref, uploadId })),
    );
}
