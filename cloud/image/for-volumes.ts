/**
 * The image service's interface for the volume and compute services. Volumes from images and images
 * from snapshots are clones, so no data is copied except for formats other than raw.
 */

import { Failure } from '#common';
import type { ImageSource, NewImage, Policy } from '#core/api';
import { type Converter, qemuFormats } from '#core/disk-files/qemu-img';
import { type FillOptions, fillFromVolume } from './content/from-volume.ts';
import type { VolumeSnapshot } from './content/interfaces.ts';
import type { ImageCore } from './core.ts';
import { imageFailure, imageMissing, invalid } from './failures.ts';
import { targetOf } from './images/access.ts';
import { checkCounts, insertImage, writeParts } from './images/changing.ts';
import { reserve } from './images/quotas.ts';
import { findImage, type ImageRecord, requireImage } from './images/records.ts';
import type { Authenticate } from './service.ts';
import type { ContentRow } from './tables.ts';
import { ensureImageDisk } from './tasks/volume-operation.ts';

export interface BootableImage extends ImageSource {
  /** The read-only volume with the image's disk. Undefined while it is being created. */
  readonly volumeId: string | undefined;
  readonly isContainer: boolean;
}

export interface ImagesForVolumes {
  /** Fails with `missing` if the caller may not see it, and `conflict` if it has no disk. */
  describe(imageId: string, token: string): Promise<ImageSource>;
  /** Also returns the volume of the image's disk. */
  find(imageId: string, token: string): Promise<BootableImage>;
  /** Undefined while the volume is being created. Fails with `conflict` if it cannot be. */
  volumeOf(
    imageId: string,
    options?: { readonly isContainer: boolean },
  ): Promise<string | undefined>;
  /** Creates a queued image in the token's project, and returns its ID. */
  create(image: NewImage, token: string): Promise<string>;
  /** Gives a queued image the content of a snapshot, by reference. Idempotent. */
  fill(imageId: string, source: VolumeSnapshot, options?: FillOptions): Promise<void>;
  /** Deletes a queued image that will not be filled. Idempotent. */
  abandon(imageId: string): Promise<void>;
}

interface Parts {
  readonly converter: Converter;
  readonly authenticate: Authenticate;
  readonly policy: Policy;
}

export function imagesForVolumes(
  core: ImageCore,
  { converter, authenticate, policy }: Parts,
): ImagesForVolumes {
  // A token's access rules apply as they would to the equivalent image API request.
  const callerOf = async (token: string, method: 'GET' | 'POST', path: string) => {
    const caller = await authenticate(token, { method, path });
    if (caller === undefined) throw imageFailure('unauthorized');
    return caller;
  };
  const visible = async (imageId: string, token: string): Promise<ImageRecord> => {
    const caller = await callerOf(token, 'GET', `/v2/images/${imageId}`);
    const { projectId } = caller;
    const image = await findImage(core, imageId, { projectId });
    const target = image && targetOf({ caller }, image);
    if (image === undefined || !policy.allows('get_image', caller.credentials, target ?? {}))
      throw imageMissing(imageId);
    // A disk created from the image reveals its data, like a download.
    if (!policy.allows('download_image', caller.credentials, target ?? {}))
      throw imageFailure('forbidden-action', { action: 'download_image' });
    return image;
  };
  return {
    describe: async (imageId, token) => {
      const image = await visible(imageId, token);
      return imageSourceOf(image, await contentOf(core, image));
    },
    find: async (imageId, token) => {
      const image = await visible(imageId, token);
      const content = await contentOf(core, image);
      return {
        ...imageSourceOf(image, content),
        volumeId: content.volume_id ?? undefined,
        isContainer: content.format === 'container',
      };
    },
    create: async (spec, token) => {
      const { projectId, credentials } = await callerOf(token, 'POST', '/v2/images');
      const target = { project_id: projectId, owner: projectId, visibility: spec.visibility };
      for (const rule of rulesToCreate(spec.visibility))
        if (!policy.allows(rule, credentials, target))
          throw imageFailure('forbidden-action', { action: rule });
      return await createQueued(core, spec, projectId);
    },
    volumeOf: async (imageId, options) => {
      const image = await requireImage(core, imageId);
      const content = await contentOf(core, image);
      // The ID may have been reused for a raw image while the server waited.
      if (options?.isContainer === true && content.format !== 'container')
        throw refused(
          'image-replaced',
          `Image ${imageId} is no longer a container image. Create the server again`,
        );
      return content.volume_id ?? undefined;
    },
    fill: (imageId, source, options) =>
      fillFromVolume(core, converter, { imageId, source, ...options }),
    abandon: (imageId) => abandonImage(core, imageId),
  };
}

/** Returns an active image's content, and requests its volume if there is none. */
async function contentOf(core: ImageCore, image: ImageRecord): Promise<ContentRow> {
  if (image.status !== 'active' || image.content_id === null)
    throw refused('image-not-active', `Image ${image.id} is ${image.status}, not active`);
  // As in Glance, an upload with declared formats may be empty.
  if (image.size === 0)
    throw refused('image-without-disk', `Image ${image.id} is empty. Choose another image`);
  const content = await ensureImageDisk(core, image);
  if (content.volume_state === 'failed')
    throw refused(
      'image-without-disk',
      `Image ${image.id} could not be converted to a volume: ${content.volume_reason}`,
    );
  return content;
}

function imageSourceOf(image: ImageRecord, content: ContentRow): ImageSource {
  return {
    id: image.id,
    name: image.name ?? '',
    volumeId: content.volume_id ?? undefined,
    virtualBytes: content.virtual_size ?? content.size ?? 0,
    minDiskGib: image.min_disk,
    minRamMib: image.min_ram,
    sizeBytes: content.size ?? 0,
    checksum: image.checksum,
    containerFormat: image.container_format ?? 'bare',
    diskFormat: image.disk_format ?? 'raw',
    properties: Object.fromEntries(image.properties),
  };
}

const refused = (code: string, message: string) => new Failure('conflict', code, message);

const rulesToCreate = (visibility: string): readonly string[] => {
  const showing = { public: 'publicize_image', community: 'communitize_image' }[visibility];
  return showing === undefined ? ['add_image'] : ['add_image', showing];
};

async function createQueued(
  core: ImageCore,
  spec: NewImage,
  owner: string | undefined,
): Promise<string> {
  if (spec.containerFormat !== 'bare')
    throw invalid('An image of a volume must have the container format bare.');
  const formats = ['raw', ...Object.keys(qemuFormats)];
  if (!formats.includes(spec.diskFormat))
    throw invalid(
      `An image of a volume must have one of these disk formats: ${formats.join(', ')}.`,
    );
  if (owner === undefined)
    throw invalid('An image must belong to a project. Use a project-scoped token.');
  const id = core.newId();
  const parts = { tags: [], properties: new Map(Object.entries(spec.properties)) };
  checkCounts(parts, core.settings);
  await core.change(async (tx) => {
    await reserve(core, tx, { id, owner }, { count_total: 1 });
    await insertImage(core, tx, id, {
      name: spec.name,
      owner,
      visibility: spec.visibility,
      protected: spec.protected ? 1 : 0,
      disk_format: spec.diskFormat,
      container_format: 'bare',
    });
    await writeParts(tx, id, parts);
  });
  return id;
}

async function abandonImage(core: ImageCore, imageId: string): Promise<void> {
  await core.change(async (tx) => {
    const image = await tx
      .selectFrom('image_image')
      .select(['id', 'owner'])
      .where('id', '=', imageId)
      .where('content_id', 'is', null)
      .executeTakeFirst();
    if (image === undefined) return;
    await core.quotas.release(tx, imageId);
    await tx.deleteFrom('image_image').where('id', '=', imageId).execute();
  });
}
