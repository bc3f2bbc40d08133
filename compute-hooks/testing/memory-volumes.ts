/** An in-memory volume service for API tests. */
import { Failure } from '#common';
import type { ServerVolumes } from '../neighbours.ts';

interface StoredVolume {
  readonly sizeGib: number;
  imageId: string;
  /** Attachment → server. */
  readonly attachments: Map<string, string>;
}

export interface MemoryVolumes extends ServerVolumes {
  readonly kept: Map<string, StoredVolume>;
  /** Attachments whose detachment has begun and has not failed. */
  readonly detaching: Set<string>;
  add(id: string, sizeGib?: number, imageId?: string): string;
  /** `available`, or the servers that have it. */
  holders(id: string): string;
}

export function memoryVolumes(): MemoryVolumes {
  const kept = new Map<string, StoredVolume>();
  const detaching = new Set<string>();
  const get = (id: string): StoredVolume => {
    const volume = kept.get(id);
    if (volume !== undefined) return volume;
    throw new Failure('missing', 'not-found', `Volume ${id} could not be found.`);
  };
  const of = (attachment: string): StoredVolume | undefined =>
    [...kept.values()].find(({ attachments }) => attachments.has(attachment));
  return {
    kept,
    detaching,
    add: (id, sizeGib = 1, imageId = '') => {
      kept.set(id, { sizeGib, imageId, attachments: new Map() });
      return id;
    },
    holders: (id) => [...get(id).attachments.values()].join() || 'available',
    find: async (id) => {
      const { sizeGib, attachments, imageId } = get(id);
      return {
        id,
        sizeGib,
        bootable: imageId !== '',
        multiattach: false,
        status: attachments.size === 0 ? 'available' : 'in-use',
        imageProperties: imageId === '' ? {} : { image_id: imageId },
      };
    },
    reserve: async ({ attachmentId, volumeId, serverId }) => {
      const { attachments } = get(volumeId);
      if (attachments.has(attachmentId)) return;
      if (attachments.size > 0) throw new Failure('invalid', 'in-use', 'Somebody has it');
      attachments.set(attachmentId, serverId);
    },
    connect: async (attachmentId) => {
      if (of(attachmentId) === undefined)
        throw new Failure('missing', 'not-found', 'There is no such attachment');
      return { exportName: `export-${attachmentId}`, readOnly: false };
    },
    complete: async () => {},
    setDetaching: async (_transaction, attachmentId, is) => {
      if (is) detaching.add(attachmentId);
      else detaching.delete(attachmentId);
    },
    release: async (attachmentId) => {
      of(attachmentId)?.attachments.delete(attachmentId);
    },
    releaseAndDelete: async ({ attachmentId, volumeId, unusedSinceUs }) => {
      const attachments = kept.get(volumeId)?.attachments;
      const isOurs = attachments?.delete(attachmentId) === true || unusedSinceUs !== undefined;
      if (isOurs && attachments?.size === 0) kept.delete(volumeId);
    },
    checkReimage: async (id, image) => {
      if ('id' in image && image.virtualBytes > get(id).sizeGib * 2 ** 30)
        throw new Failure('invalid', 'refused', 'The image does not fit');
    },
    reimage: async (id, image) => {
      get(id).imageId = 'id' in image ? image.id : image.copyOf;
    },
  };
}
