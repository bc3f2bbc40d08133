/** Volume actions for images: upload, reimage and image metadata. */

import Type from 'typebox';
import { isFailure } from '#common';
import type { NewImage, Pairs } from '#core/api';
import { callerOf, flagOf, type Request } from '../../caller.ts';
import type { VolumeCore } from '../../core.ts';
import { notFound, volumeFailure } from '../../failures.ts';
import * as fields from '../../fields.ts';
import { refuseReimage, reimageInput } from '../../reimage.ts';
import { type Reader, touchRow, visibleRow } from '../../rows.ts';
import { beginRowOperation } from '../../status/operations.ts';
import type { VolumeRow } from '../../tables.ts';
import { volumeDetailsOf } from '../../volume-details.ts';
import { refuseWriters } from '../../writers.ts';
import { findImage } from '../create-volume.ts';
import { type Action, accepted, action } from './action.ts';

const uploadBody = Type.Object({
  image_name: Type.String({ minLength: 1, maxLength: 255 }),
  force: Type.Optional(fields.flag),
  disk_format: fields.optional(fields.text),
  container_format: fields.optional(fields.text),
  visibility: Type.Optional(
    Type.Union(['community', 'public', 'private', 'shared'].map((value) => Type.Literal(value))),
  ),
  protected: Type.Optional(fields.flag),
});

export function imageActions(core: VolumeCore): readonly Action[] {
  const changeMetadata = (request: Request, { id }: VolumeRow, change: (before: Pairs) => Pairs) =>
    core.change(async (transaction) => {
      const volume = await visibleRow(transaction, request, 'volume', id);
      const after = change(fields.parseMap(volume.image_metadata_json));
      const image_metadata_json = JSON.stringify(after);
      await touchRow(core, transaction, 'volume', id, { image_metadata_json });
      return after;
    });
  return [
    action({
      name: 'os-volume_upload_image',
      policy: 'volume_extension:volume_actions:upload_image',
      body: uploadBody,
      run: async (request, volume, input) => {
        const newer = request.version.minor >= 1;
        const image: NewImage = {
          name: input.image_name,
          containerFormat: input.container_format ?? 'bare',
          diskFormat: input.disk_format ?? 'raw',
          visibility: (newer ? input.visibility : undefined) ?? 'private',
          protected: newer && flagOf(input.protected, 'protected'),
          properties: propertiesOf(volume),
        };
        return await upload(core, request, volume, image, flagOf(input.force, 'force'));
      },
    }),
    action({
      name: 'os-reimage',
      policy: 'volume:reimage',
      since: 68,
      body: Type.Object({ image_id: fields.uuid, reimage_reserved: Type.Optional(fields.flag) }),
      run: async (request, volume, input) => {
        const reserved = flagOf(input.reimage_reserved, 'reimage_reserved');
        await beginReimage(core, request, volume.id, input.image_id, reserved);
        return accepted;
      },
    }),
    action({
      name: 'os-set_image_metadata',
      policy: 'volume_extension:volume_image_metadata:set',
      body: Type.Object({ metadata: fields.imageMetadata }),
      run: async (request, volume, { metadata }) => {
        const merged = await changeMetadata(request, volume, (old) => ({ ...old, ...metadata }));
        return { body: { metadata: merged } };
      },
    }),
    action({
      name: 'os-unset_image_metadata',
      policy: 'volume_extension:volume_image_metadata:remove',
      body: Type.Object({ key: Type.String({ minLength: 1, maxLength: 255 }) }),
      run: async (request, volume, { key }) => {
        await changeMetadata(request, volume, (old) => {
          if (!Object.hasOwn(old, key)) throw notFound('Image metadata', key);
          const { [key]: _removed, ...rest } = old;
          return rest;
        });
        return {};
      },
    }),
    action({
      name: 'os-show_image_metadata',
      policy: 'volume_extension:volume_image_metadata:show',
      body: Type.Unknown(),
      run: async (_request, volume) => ({
        isQuestion: true,
        body: { metadata: fields.parseMap(volume.image_metadata_json) },
      }),
    }),
  ];
}

/** These properties describe the source image, and do not apply to the new image. */
const notInherited = new Set([
  'image_id',
  'image_name',
  'checksum',
  'container_format',
  'disk_format',
  'size',
]);

function propertiesOf(volume: VolumeRow): Record<string, string> {
  const metadata = Object.entries(fields.parseMap(volume.image_metadata_json));
  return Object.fromEntries(metadata.filter(([name]) => !notInherited.has(name)));
}

async function upload(
  core: VolumeCore,
  request: Request,
  volume: VolumeRow,
  image: NewImage,
  force: boolean,
) {
  const publicRule = 'volume_extension:volume_actions:upload_public';
  if (image.visibility === 'public' && !request.may(publicRule, { project_id: volume.project_id }))
    throw volumeFailure('forbidden-action', { action: publicRule });
  const check = async (db: Reader) => {
    const row = await visibleRow(db, request, 'volume', volume.id);
    if (row.encryption_key_id !== null && image.diskFormat !== 'raw')
      throw volumeFailure('refused', {
        why: 'An encrypted volume can only be uploaded as a raw image. Set disk_format to raw.',
      });
    const details = await volumeDetailsOf(db, row);
    if (details.status === 'available' || (details.status === 'in-use' && force)) return details;
    throw volumeFailure('invalid-volume', {
      why: `Volume ${volume.id} status must be available${force ? ' or in-use' : ''}, but current status is: ${details.status}.`,
    });
  };
  // The first check spares the image service an image that would be abandoned at once.
  const { type } = await check(core.db);
  const imageId = await createImage(core, request, image);
  try {
    await core.change(async (transaction) => {
      const { row } = await check(transaction);
      await beginRowOperation(core, transaction, request, {
        table: 'volume',
        id: row.id,
        kind: 'volume.upload',
        input: { volumeId: row.id, imageId },
        projectId: row.project_id,
      });
    });
  } catch (error) {
    await core.images.abandon(imageId);
    throw error;
  }
  return {
    status: 202,
    body: {
      'os-volume_upload_image': {
        id: volume.id,
        updated_at: fields.timeOf(volume.updated_at_us),
        status: 'uploading',
        display_description: volume.description,
        size: volume.size_gib,
        volume_type: type === undefined ? null : { id: type.id, name: type.name },
        image_id: imageId,
        container_format: image.containerFormat,
        disk_format: image.diskFormat,
        image_name: image.name,
        ...(request.version.minor >= 1
          ? { visibility: image.visibility, protected: image.protected }
          : {}),
      },
    },
  };
}

async function createImage(core: VolumeCore, request: Request, image: NewImage): Promise<string> {
  try {
    return await core.images.create(image, callerOf(request).token);
  } catch (error) {
    if (isFailure(error) && (error.kind === 'invalid' || error.kind === 'denied'))
      throw volumeFailure('refused', { why: error.message });
    throw error;
  }
}

async function beginReimage(
  core: VolumeCore,
  request: Request,
  volumeId: string,
  imageId: string,
  reserved: boolean,
): Promise<void> {
  const image = await findImage(core, request, imageId);
  await refuseWriters(core, volumeId, { change: 'overwritten' });
  await core.change(async (transaction) => {
    const volume = await visibleRow(transaction, request, 'volume', volumeId);
    const { status } = await volumeDetailsOf(transaction, volume);
    const fits =
      status === 'available' || status === 'error' || (reserved && status === 'reserved');
    if (!fits)
      throw volumeFailure('refused-conflict', {
        why: `Volume ${volumeId} status must be available, error${reserved ? ' or reserved' : ''} to reimage, but current status is: ${status}.`,
      });
    await refuseReimage(core, transaction, volume, image);
    await beginRowOperation(core, transaction, request, {
      table: 'volume',
      id: volumeId,
      kind: 'volume.reimage',
      input: reimageInput(volumeId, image),
      projectId: volume.project_id,
    });
  });
}
