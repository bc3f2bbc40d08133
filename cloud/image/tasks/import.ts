/**
 * The operation `image.import`, for staged data, web downloads and users' objects.
 *
 * Its one step is idempotent: a retry drops the partial data and starts again, and a single
 * transaction completes the import.
 */

import Type, { type Static } from 'typebox';
import { Failure, isFailure } from '#common';
import { decompressed, isCompressed } from '#core/disk-files/decompress';
import type { ContentFormat } from '#core/disk-files/formats/inspection';
import { declareWorkflow, type Operation, type Workflow } from '#core/operations';
import { findRow, tablesOf, updateRows } from '#core/state';
import { isRegistryUri, pull } from '../containers/registry.ts';
import { openContent, releaseContent } from '../content/contents.ts';
import { checkDeclared, ingestImageData } from '../content/ingest.ts';
import {
  activate,
  attachContent,
  beginTransfer,
  completeTransfer,
  runTransfer,
  transferLeaseRenewer,
} from '../content/transfers.ts';
import { type Download, download } from '../content/web-download.ts';
import type { ImageCore, Tx } from '../core.ts';
import { conflict, imageFailure } from '../failures.ts';
import { reserve } from '../images/quotas.ts';
import { findImage, type ImageRecord } from '../images/records.ts';
import type { ImageTables } from '../tables.ts';
import { recordImageUsage } from '../usage.ts';
import { fromObject } from './from-object.ts';
import { declaredFormatsOf, type ImportProgress, shouldDecompress } from './import-progress.ts';
import { withDetailedMessage } from './reasons.ts';
import { endTask } from './task-rows.ts';

const Input = Type.Object({
  taskId: Type.String(),
  imageId: Type.String(),
  method: Type.String(),
  uri: Type.Optional(Type.String()),
  object: Type.Optional(
    Type.Object({
      account: Type.String(),
      container: Type.String(),
      object: Type.String(),
      etag: Type.String(),
      sizeBytes: Type.Integer(),
      isManifest: Type.Optional(Type.Boolean()),
      segmentsDigest: Type.Optional(Type.String()),
    }),
  ),
  sha512: Type.Optional(Type.String()),
});
type Input = Static<typeof Input>;

/** One day. Downloads have a separate setting for their timeout. */
const timeoutMs = 86_400_000;

export function importWorkflow(core: ImageCore): Workflow {
  return declareWorkflow({
    name: 'image.import',
    pool: 'imports',
    input: Input,
    steps: [
      {
        name: 'data',
        timeoutMs,
        retriesMax: 3,
        run: ({ input, signal, progress }) =>
          withDetailedMessage(async () => {
            const succeeded = (tx: Tx) => succeed(core, tx, input);
            await importData(core, input, { signal, progress, succeeded });
            return undefined;
          }),
      },
    ],
    ended: async (transaction, operation, input) => {
      const tx = tablesOf<ImageTables>(transaction);
      if (operation.state === 'succeeded') await succeed(core, tx, input);
      else await failImport(core, tx, input, operation);
    },
  });
}

async function importData(core: ImageCore, input: Input, progress: ImportProgress): Promise<void> {
  const image = await findImage(core, input.imageId, { projectId: undefined });
  if (image === undefined)
    throw imageFailure('gone', {
      why: 'The image was deleted before its import. Create the image again.',
    });
  // An earlier attempt finished, but was killed before the step was recorded.
  if (image.content_id !== null) return;
  const { object: source, sha512, uri = '' } = input;
  const { signal } = progress;
  const open = () =>
    isRegistryUri(uri) ? pull(core, uri, signal) : download(core.settings, uri, signal);
  try {
    if (source !== undefined) await fromObject(core, image, { source, sha512, ...progress });
    else if (input.method === 'web-download') await receive(core, image, open, progress);
    else await fromStaged(core, image, progress);
  } catch (error) {
    if (!isFailure(error) || error.code !== 'gone') throw error;
    // The sweeper or a stale attempt ended the transfer. The retry checks if the image exists.
    throw new Failure(
      'busy',
      'transfer-ended',
      'The image import was interrupted. Retry it if the image does not become active.',
      { cause: error },
    );
  }
}

async function fromStaged(
  core: ImageCore,
  image: ImageRecord,
  progress: ImportProgress,
): Promise<void> {
  const stagedId = image.staged_id;
  if (stagedId === null)
    throw conflict('The image has no staged data to import. Stage the data first.');
  const content = await core.db
    .selectFrom('image_content')
    .select(['format', 'size', 'virtual_size', 'md5', 'sha512'])
    .where('id', '=', stagedId)
    .executeTakeFirstOrThrow();
  // Staged data was inspected as a disk, and loses its hash if a read-back fails or is too slow.
  const needsIngest = image.container_format === 'docker' || content.sha512 === null;
  if (needsIngest || shouldDecompress(core, image)) {
    const stored = await openContent(core, stagedId);
    if (needsIngest || (await isCompressed(stored))) {
      // The data may be in an identical image's volume, which is padded to whole sectors.
      const body = core.digests.of(stored.read(0, content.size ?? 0), ['md5'], ({ md5 }) => {
        if (md5 !== content.md5)
          throw conflict('The staged data does not match its checksum. Create the image again.');
      });
      await receive(core, image, { body, lengthBytes: undefined }, progress);
      return;
    }
  }
  checkDeclared(core, declaredFormatsOf(image), {
    // The inspector wrote this column, so the cast is safe.
    format: (content.format ?? 'raw') as ContentFormat,
    virtualBytes: content.virtual_size ?? 0,
  });
  await core.change(async (tx) => {
    await attachContent(core, tx, image.id, stagedId);
    await progress.succeeded(tx);
  });
}

type Incoming = Pick<Download, 'body' | 'lengthBytes'> & Partial<Pick<Download, 'close'>>;

async function receive(
  core: ImageCore,
  image: ImageRecord,
  from: Incoming | (() => Promise<Incoming>),
  { progress, succeeded }: ImportProgress,
): Promise<void> {
  const transfer = await beginTransfer(core, image, 'uploading');
  await runTransfer(core, transfer, async () => {
    const incoming = typeof from === 'function' ? await from() : from;
    const renew = transferLeaseRenewer(core, transfer);
    try {
      const unpack = shouldDecompress(core, image);
      const { lengthBytes } = incoming;
      const taken = await ingestImageData(core, {
        contentId: transfer.contentId,
        body: unpack ? decompressed(incoming.body, core.settings) : incoming.body,
        ...(lengthBytes === undefined || unpack ? {} : { lengthBytes }),
        declared: declaredFormatsOf(image),
        onProgress: async (bytes) => {
          progress(bytes, unpack || image.disk_format === null ? 0 : (lengthBytes ?? 0), 'bytes');
          await renew();
        },
        owner: image.owner,
        counted: 'size_total',
      });
      await core.change(async (tx) => {
        await completeTransfer(core, tx, transfer);
        await activate(core, tx, { imageId: image.id, contentId: transfer.contentId, taken });
        await succeeded(tx);
      });
    } finally {
      await incoming.close?.();
    }
  });
}

const reasonOf = ({ state, error }: Operation): string =>
  state === 'cancelled'
    ? 'The image import was cancelled. Start it again to activate the image.'
    : (error?.message ?? 'The image import failed. Run pileus operation list for the cause.');

async function succeed(core: ImageCore, tx: Tx, input: Input): Promise<void> {
  await endTask(core, tx, input.taskId, {
    status: 'success',
    result: { image_id: input.imageId },
  });
}

/**
 * Records the reason. Staged data is deleted only if rejected, so other failures can be retried.
 */
async function failImport(
  core: ImageCore,
  tx: Tx,
  input: Input,
  operation: Operation,
): Promise<void> {
  const reason = reasonOf(operation).slice(0, 1_000);
  await endTask(core, tx, input.taskId, { status: 'failure', message: reason });
  const image = await findRow(tx, 'image_image', { id: input.imageId, state: 'queued' }, [
    'id',
    'owner',
    'staged_id',
  ]);
  if (image === undefined) return;
  const keepsStaged = image.staged_id !== null && operation.error?.kind !== 'invalid';
  const emptied = keepsStaged ? {} : { staged_id: null, size: null };
  const changes = { reason, ...emptied, updated_at_us: core.nowUs() };
  await updateRows(tx, 'image_image', { id: image.id }, changes);
  if (keepsStaged) return;
  await reserve(core, tx, image, { stage_total: 0 });
  await recordImageUsage(core, tx, image.id);
  if (image.staged_id !== null) await releaseContent(tx, image.staged_id);
}
