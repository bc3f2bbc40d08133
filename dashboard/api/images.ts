/** Images, including server snapshots. */

import { Collection, type Named } from '../live/collection.ts';
import type { TransferControl } from '../transfers/queue.ts';
import { upload } from '../transfers/upload.ts';
import { call } from './http.ts';
import { unlessStorageOnly } from './session.ts';

const root = '/api/image/v2/images';

export interface Image extends Named {
  readonly status: string;
  readonly size: number | null;
  readonly created_at: string;
  readonly visibility: string;
  readonly owner: string | null;
  readonly protected: boolean;
  readonly container_format: string | null;
  readonly virtual_size: number | null;
  readonly min_disk: number;
  readonly min_ram: number;
  readonly os_admin_user?: string;
  readonly os_distro?: string;
  readonly hypervisor_type?: string;
  readonly img_hv_type?: string;
  /** The source server of a snapshot. */
  readonly instance_uuid?: string;
}

export const images = new Collection<Image>(
  unlessStorageOnly(
    async () =>
      (await call<{ images: readonly Image[] }>(`${root}?limit=1000&sort=name:asc`)).images,
  ),
);

/** Creates an image from a file, and deletes it again if the upload fails. */
export async function sendImage(file: File, control: TransferControl): Promise<void> {
  const archive = /\.(tar(\.(gz|xz|zst))?|tgz)$/i;
  const disk = /\.(img|raw|qcow2|vmdk|vdi|vhdx?|iso)(\.(gz|xz|zst))?$/i;
  const name = file.name.replace(archive, '').replace(disk, '');
  const body = archive.test(file.name)
    ? { name, disk_format: 'raw', container_format: 'docker' }
    : { name };
  const { id } = await call<Image>(root, { method: 'POST', body });
  images.touch();
  try {
    await upload(`${root}/${id}/file`, file, {
      ...control,
      headers: { 'Content-Type': 'application/octet-stream', 'X-Pileus-Detect-Format': 'true' },
    });
  } catch (error) {
    await deleteImage(id);
    throw error;
  } finally {
    images.touch();
  }
}

export async function deleteImage(id: string, keepalive = false): Promise<void> {
  await call(`${root}/${id}`, { method: 'DELETE', keepalive });
  await images.refresh();
}

export async function setImagePublic(id: string, isPublic: boolean): Promise<void> {
  const value = isPublic ? 'public' : 'private';
  const body = [{ op: 'replace', path: '/visibility', value }];
  const headers = { 'Content-Type': 'application/openstack-images-v2.1-json-patch' };
  await call(`${root}/${id}`, { method: 'PATCH', body, headers });
  images.touch();
}

/** An image of the visibility `shared` is private until it has a member. */
export const hasMembers = async (id: string): Promise<boolean> =>
  (await call<{ members: readonly unknown[] }>(`${root}/${id}/members`)).members.length > 0;
