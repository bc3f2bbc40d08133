/** Server actions that create snapshots and rotating backups. */

import Type from 'typebox';
import { messageOf } from '#common';
import { callerOf, type Request } from '../../caller.ts';
import type { ComputeCore } from '../../core.ts';
import { isContainer } from '../../drivers/capabilities.ts';
import { refused } from '../../failures.ts';
import * as fields from '../../fields.ts';
import { disksOf } from '../../rows.ts';
import { callService } from '../../service-calls.ts';
import type { ServerRow } from '../../tables.ts';
import { type Action, beginChange, lazyValidator } from './action.ts';

const backupBody = fields.object({
  name: fields.name,
  backup_type: Type.String({ maxLength: 65_535 }),
  rotation: fields.count(0),
  metadata: Type.Optional(fields.metadata),
});
const imageBody = fields.object({ name: fields.name, metadata: Type.Optional(fields.metadata) });

interface ImageSpec {
  readonly name: string;
  readonly action: string;
  readonly kind: 'server.image' | 'server.backup';
  readonly properties: Readonly<Record<string, string>>;
}

async function beginImage(
  core: ComputeCore,
  request: Request,
  row: ServerRow,
  spec: ImageSpec,
): Promise<{ readonly imageId: string; readonly operationId: string }> {
  const disks = await disksOf(core.db, row.id);
  if (!disks.some(({ boot_index }) => boot_index === 0))
    throw refused(
      `Server ${row.id} has no boot disk to create an image from. Snapshot its volumes instead.`,
    );
  const imageId = await core.images.create(
    {
      name: spec.name.trim(),
      containerFormat: 'bare',
      diskFormat: 'raw',
      visibility: 'private',
      protected: false,
      properties: {
        ...fields.parseMap(row.image_json),
        ...(isContainer(row) && { hypervisor_type: 'lxc' }),
        // A server that boots from a volume has no image to take it from.
        ...(row.firmware !== null && { hw_firmware_type: row.firmware }),
        instance_uuid: row.id,
        user_id: row.user_id,
        image_type: 'snapshot',
        ...(row.image_id === null ? {} : { base_image_ref: row.image_id }),
        ...spec.properties,
      },
    },
    callerOf(request).token,
  );
  try {
    const operationId = await beginChange(core, request, row, {
      action: spec.action,
      kind: spec.kind,
      change: 'image',
      states: ['active', 'stopped', 'paused', 'suspended'],
      input: { imageId, name: spec.name },
    });
    return { imageId, operationId };
  } catch (error) {
    await core.images.abandon(imageId);
    throw error;
  }
}

const imageLocation = (request: Request, id: string) => ({
  Location: `${request.baseUrl.replace(/\/compute$/, '/image')}/v2/images/${id}`,
});

interface Backup {
  readonly id: string;
}

/** Deletes all but the newest `keep` backups as the caller, provided the new one is listed. */
async function rotate(
  core: ComputeCore,
  request: Request,
  row: ServerRow,
  rotation: { readonly kind: string; readonly keep: number; readonly imageId: string },
): Promise<void> {
  const { kind, keep, imageId } = rotation;
  const query = new URLSearchParams({
    image_type: 'backup',
    backup_type: kind,
    instance_uuid: row.id,
    sort: 'created_at:desc',
    limit: '1000',
    status: 'active',
    // Any project can set these properties on its images.
    owner: callerOf(request).projectId ?? row.project_id,
  });
  const { images } = (await callService(core, request, {
    service: 'image',
    method: 'GET',
    path: `/v2/images?${query}`,
  })) as { readonly images: readonly Backup[] };
  const created = images.find(({ id }) => id === imageId);
  if (created === undefined) return;
  // The new backup comes first, whatever the timestamps.
  const newestFirst = [created, ...images.filter((image) => image !== created)];
  for (const { id } of newestFirst.slice(keep))
    await callService(core, request, {
      service: 'image',
      method: 'DELETE',
      path: `/v2/images/${id}`,
    });
}

export const imageActions: Readonly<Record<string, Action>> = {
  createImage: {
    policy: 'os_compute_api:servers:create_image',
    check: lazyValidator(imageBody),
    run: async (core, request, row, argument: Type.Static<typeof imageBody>) => {
      const { name, metadata = {} } = argument;
      const { imageId: id } = await beginImage(core, request, row, {
        name,
        properties: metadata,
        action: 'createImage',
        kind: 'server.image',
      });
      const headers = imageLocation(request, id);
      return request.minor >= 45
        ? { status: 202, headers: {}, body: { image_id: id } }
        : { status: 202, headers };
    },
  },
  createBackup: {
    policy: 'os_compute_api:os-create-backup',
    check: lazyValidator(backupBody),
    run: async (core, request, row, spec: Type.Static<typeof backupBody>) => {
      const { name, backup_type: kind, metadata = {} } = spec;
      const keep = Number(spec.rotation);
      if (!(await disksOf(core.db, row.id)).some(({ kind: disk }) => disk === 'root'))
        throw refused('It is not supported to backup volume-backed instance.');
      const { imageId, operationId } = await beginImage(core, request, row, {
        name,
        action: 'createBackup',
        kind: 'server.backup',
        properties: { ...metadata, image_type: 'backup', backup_type: kind },
      });
      // Rotates once the new backup is complete. After a crash, the next backup does it.
      core.operations
        .outcome(operationId)
        .then(() => rotate(core, request, row, { kind, keep, imageId }))
        .catch((error: unknown) =>
          core.log.warn(
            { err: error, server: row.id },
            `could not rotate server backups: ${messageOf(error)}`,
          ),
        );
      const headers = keep === 0 ? {} : imageLocation(request, imageId);
      return request.minor >= 45
        ? { status: 202, headers: {}, body: { image_id: imageId } }
        : { status: 202, headers };
    },
  },
};
