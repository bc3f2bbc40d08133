/** Images that Pileus or its operator creates on this machine. */

import { Failure, type FailureKind } from '#common';
import { findOnlyMatch } from '#common/input/only-match';
import { ingestImageData } from './content/ingest.ts';
import {
  activate,
  beginTransfer,
  completeTransfer,
  runTransfer,
  transferLeaseRenewer,
} from './content/transfers.ts';
import type { ImageCore } from './core.ts';
import { insertImage, writeParts } from './images/changing.ts';
import { reserve } from './images/quotas.ts';
import {
  findImage,
  type ImageRecord,
  requireImage,
  selectImages,
  withParts,
} from './images/records.ts';
import { declaredFormatsOf } from './tasks/import-progress.ts';
import { startTask } from './tasks/task-rows.ts';
import { ensureImageDisk } from './tasks/volume-operation.ts';
import { recordImageUsage } from './usage.ts';

export interface NewLocalImage {
  /** Repeating an ID returns the existing image. */
  readonly id?: string;
  readonly name: string;
  readonly owner: string | null;
  readonly visibility: 'public' | 'shared';
  /** Without it, the data is decompressed and its format is detected. */
  readonly diskFormat?: string | undefined;
  readonly properties?: ReadonlyMap<string, string>;
}

export interface LocalImage {
  readonly id: string;
  readonly name: string;
  readonly status: string;
  readonly size: number | undefined;
  readonly diskFormat: string | undefined;
  readonly visibility: string;
  readonly contentId: string | undefined;
  /** Why the last upload or import failed. */
  readonly reason: string | undefined;
}

export interface ImageVolume {
  readonly volumeId: string;
  readonly virtualBytes: number;
}

export interface LocalImages {
  list(): Promise<LocalImage[]>;
  find(id: string): Promise<LocalImage | undefined>;
  /** The read-only volume with the image's disk. Fails with the reason while there is none. */
  volumeOf(idOrName: string): Promise<ImageVolume>;
  /** Creates the image, or continues with an existing one of this ID that has no data. */
  create(
    image: NewLocalImage,
    body: AsyncIterable<Uint8Array>,
    lengthBytes?: number,
  ): Promise<LocalImage>;
  /** Sets the owner of an image that has none, because clients expect one. */
  adopt(id: string, owner: string): Promise<void>;
  /** Begins a download. `find` reports its progress. */
  download(image: NewLocalImage, uri: string): Promise<LocalImage>;
}

export function localImages(core: ImageCore): LocalImages {
  return {
    list: async () => {
      const rows = await selectImages(core, core.db, undefined)
        .orderBy('image_image.created_at_us')
        .limit(core.settings.limitMax)
        .execute();
      return (await withParts(core.db, rows)).map(viewOf);
    },
    find: async (id) => {
      const image = await findImage(core, id, { projectId: undefined });
      return image === undefined ? undefined : viewOf(image);
    },
    volumeOf: (idOrName) => volumeOf(core, idOrName),
    create: (image, body, lengthBytes) => createLocal(core, image, { body, lengthBytes }),
    adopt: async (id, owner) => {
      await core.change(async (tx) => {
        await tx
          .updateTable('image_image')
          .set({ owner })
          .where('id', '=', id)
          .where('owner', 'is', null)
          .execute();
        await recordImageUsage(core, tx, id);
      });
    },
    download: async (image, uri) => {
      const { id } = await ensureImage(core, image);
      await core.change((tx) =>
        startTask(core, tx, {
          type: 'api_image_import',
          owner: image.owner,
          imageId: id,
          userId: '',
          requestId: '',
          input: { image_id: id, import_req: { method: { name: 'web-download', uri } } },
          source: { method: 'web-download', uri },
        }),
      );
      return viewOf(await requireImage(core, id));
    },
  };
}

/** For the command line, which prints a failure's message unchanged. */
const refused = (kind: FailureKind, why: string) => new Failure(kind, 'no-image-volume', why);

async function volumeOf(core: ImageCore, idOrName: string): Promise<ImageVolume> {
  const matches = await core.db
    .selectFrom('image_image')
    .innerJoin('image_content', 'image_content.id', 'image_image.content_id')
    .select(['image_image.id', 'image_image.name', 'image_image.visibility'])
    .where((where) =>
      where.or([where('image_image.id', '=', idOrName), where('image_image.name', '=', idOrName)]),
    )
    .execute();
  const image = findOnlyMatch(
    matches.map((row) => ({ ...row, name: row.name ?? '' })),
    { kind: 'image', idOrName, describe: ({ visibility }) => visibility },
  );
  if (image === undefined)
    throw refused(
      'missing',
      `Image ${idOrName} does not exist or has no data. Check its status with pileus image list`,
    );
  const content = await ensureImageDisk(core, await requireImage(core, image.id));
  const { volume_state: state, volume_id: volumeId, volume_reason: reason } = content;
  if (state === 'wanted')
    throw refused('busy', 'The image is still being converted to a volume. Try again shortly');
  if (volumeId === null)
    throw refused(
      'conflict',
      `The image has no backing volume; upload it again in a supported disk format. ${reason}`.trim(),
    );
  return { volumeId, virtualBytes: content.virtual_size ?? 0 };
}

function viewOf(image: ImageRecord): LocalImage {
  return {
    id: image.id,
    name: image.name ?? '',
    status: image.status,
    size: image.size ?? undefined,
    diskFormat: image.disk_format ?? undefined,
    visibility: image.visibility,
    contentId: image.content_id ?? undefined,
    reason: image.reason === '' ? undefined : image.reason,
  };
}

async function ensureImage(core: ImageCore, image: NewLocalImage): Promise<ImageRecord> {
  const id = image.id ?? core.newId();
  const present = await findImage(core, id, { projectId: undefined });
  if (present !== undefined) return present;
  const { name, owner, visibility, diskFormat = null } = image;
  const columns = { name, owner, visibility, disk_format: diskFormat, container_format: 'bare' };
  await core.change(async (tx) => {
    await reserve(core, tx, { id, owner }, { count_total: 1 });
    await insertImage(core, tx, id, columns);
    await writeParts(tx, id, { tags: [], properties: image.properties ?? new Map() });
  });
  return await requireImage(core, id);
}

async function createLocal(
  core: ImageCore,
  spec: NewLocalImage,
  received: { readonly body: AsyncIterable<Uint8Array>; readonly lengthBytes: number | undefined },
): Promise<LocalImage> {
  const image = await ensureImage(core, spec);
  if (image.content_id !== null) return viewOf(image);
  const transfer = await beginTransfer(core, image, 'saving');
  const { body, lengthBytes } = received;
  await runTransfer(core, transfer, async () => {
    const taken = await ingestImageData(core, {
      contentId: transfer.contentId,
      body,
      ...(lengthBytes === undefined ? {} : { lengthBytes }),
      declared: declaredFormatsOf(image),
      onProgress: transferLeaseRenewer(core, transfer),
      owner: image.owner,
      counted: 'size_total',
    });
    await core.change(async (tx) => {
      await completeTransfer(core, tx, transfer);
      await activate(core, tx, { imageId: image.id, contentId: transfer.contentId, taken });
    });
  });
  return viewOf(await requireImage(core, image.id));
}
