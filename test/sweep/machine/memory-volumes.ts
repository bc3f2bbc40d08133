/** Volumes and images of a machine, by the calls that the control plane makes for them. */
import { hash } from 'node:crypto';
import { crc32 } from 'node:zlib';
import type { StoredBytes, Volume, VolumeInfo, VolumeService } from '#block-gateway';
import { unlessMissing } from '#core/operations';
import { accountOf } from '#proxy/authenticator';
import type { CreateVolume } from '../../../block-gateway/volumes/service.ts';
import {
  findOwnObject,
  openObject,
  type UserObjectsParts,
  userObjects,
} from '../../../server/control-plane/images/image-objects.ts';
import { imageStore } from '../../../server/control-plane/images/image-store.ts';
import { storedBytes } from '../../../server/control-plane/volumes/volume-objects.ts';
import { imageContainer } from '../../../server/interfaces/storage-calls.ts';
import type { CloudImages, CloudVolumes, ListedVolume, ObjectName } from '../fixture/cloud.ts';
import type { MachineCloud } from './machine-cloud.ts';

const imageAccount = accountOf('service');

/** A UUID that follows from the names of a volume, or of a volume and something of it. */
export const idOf = (...names: string[]): string =>
  hash('md5', names.join()).replace(/^(.{8})(.{4}).(.{3}).(.{3})/, '$1-$2-4$3-8$4-');

/** Each kind has a project, so that a listing reads no other. */
const projectOf = (name: string) => name.slice(0, name.indexOf('-'));

export const requestOf = (name: string): CreateVolume & { id: string } => ({
  id: idOf(name),
  name,
  project: projectOf(name),
});

const sourceOf = ({ store, account }: MachineCloud, { bucket, key }: ObjectName) =>
  findOwnObject(store, account, { container: bucket, object: key });

export async function bytesOf(cloud: MachineCloud, object: ObjectName): Promise<StoredBytes> {
  return storedBytes({ objects: cloud.store, imageAccount }, await sourceOf(cloud, object));
}

export async function withVolume<T>(
  { machine }: MachineCloud,
  name: string,
  use: (volume: Volume) => Promise<T>,
): Promise<T> {
  const { volume, release } = await (await machine.volumes()).open(idOf(name));
  try {
    return await use(volume);
  } finally {
    release();
  }
}

/** The API's volumes have whole GiB, of which the fixture uses the start. */
const readBytesMax = 2 ** 18;

export async function readAll(volume: Pick<Volume, 'sizeBytes' | 'read'>): Promise<Buffer> {
  // A read that leaves a part unwritten must not look like a hole.
  const bytes = Buffer.alloc(Math.min(volume.sizeBytes, readBytesMax), 0xee);
  await volume.read(0, bytes.length, bytes, 0);
  return bytes;
}

export async function settingsOf(
  volumes: VolumeService,
  info: Omit<VolumeInfo, 'encryption'> & { readonly encryption?: unknown },
): Promise<string> {
  const { id, sizeBytes, qos, retentionS, encryption, durability } = info;
  const attached = (await volumes.listAttachments(id)).filter(isOfVolume).map(({ note }) => note);
  return JSON.stringify([sizeBytes, qos, retentionS, encryption, durability, attached]);
}

/** Views leave them out, since their IDs differ from run to run. `undoneSum` reads them. */
const isUndoPoint = ({ id }: { readonly id: string }): boolean => id.startsWith('undo-');

/** Their names differ from run to run too, and their operations show the backups instead. */
const isBackupPin = ({ id }: { readonly id: string }): boolean => id.startsWith('backup-');

/** A snapshot's export is removed with the snapshot, so it is no part of the volume's view. */
export const isOfVolume = (one: { readonly snapshot?: string }) => one.snapshot === undefined;

/** The checksum of a snapshot, or else of the volume. */
export async function sumOf(cloud: MachineCloud, name: string, snapshot?: string): Promise<number> {
  const volumes = await cloud.machine.volumes();
  const { volume, release } = await (snapshot === undefined
    ? volumes.open(idOf(name))
    : volumes.openReadOnly(idOf(name), { snapshot }));
  return crc32(await readAll(volume).finally(release));
}

/** The checksum after undoing all reverts, which no revert may change, however it ends. */
export async function undoneSum(cloud: MachineCloud, { volume }: { readonly volume: string }) {
  const snapshots = await (await cloud.machine.volumes()).listSnapshots(idOf(volume));
  return await sumOf(cloud, volume, snapshots.find(isUndoPoint)?.id);
}

export function memoryVolumes(cloud: MachineCloud): CloudVolumes {
  const service = () => cloud.machine.volumes();
  return {
    create: async (name, { from, isEncrypted, retentionS } = {}) => {
      const source =
        from === undefined
          ? { sizeBytes: cloud.contents.volumeBytes }
          : 'volume' in from
            ? { from: { volume: idOf(from.volume), snapshot: idOf(from.volume, from.snapshot) } }
            : { from: { bytes: await bytesOf(cloud, from) } };
      await (await service()).create({
        ...requestOf(name),
        ...source,
        ...(isEncrypted && { encryption: { keyId: 'key', cipher: 'aes-256-xts' } }),
        ...(retentionS !== undefined && { retentionS }),
      });
    },
    write: (name, bytes) =>
      withVolume(cloud, name, async (volume) => {
        await volume.write(0, bytes, 0, bytes.length);
        await volume.flush();
      }),
    read: async (name, at) => {
      if (at === undefined) return await withVolume(cloud, name, readAll);
      const point = 'snapshot' in at ? { snapshot: idOf(name, at.snapshot) } : at;
      const { volume, release } = await (await service()).openReadOnly(idOf(name), point);
      return await readAll(volume).finally(release);
    },
    snapshot: async (name, snapshot) =>
      void (await (
        await service()
      ).snapshot(idOf(name), { id: idOf(name, snapshot), name: snapshot })),
    list: async (prefix) => {
      const volumes = await service();
      const listed: ListedVolume[] = [];
      for (const { id } of (await volumes.list(projectOf(prefix))).entries) {
        const info = await unlessMissing(volumes.get(id));
        if (info?.state !== 'ready') continue;
        const [{ name, oldestMs }, settings] = [info, await settingsOf(volumes, info)];
        const snapshots = (await volumes.listSnapshots(id))
          .filter((snapshot) => !isUndoPoint(snapshot) && !isBackupPin(snapshot))
          .map((snapshot) => snapshot.name);
        listed.push({ name, settings, snapshots, oldestMs });
      }
      return listed;
    },
    deleteSnapshot: async (name, snapshot) =>
      await (await service()).deleteSnapshot(idOf(name), idOf(name, snapshot)),
    delete: async (name) => await (await service()).delete(idOf(name), { cascade: true }),
  };
}

export function memoryImages(cloud: MachineCloud): CloudImages {
  const store = () => imageStore(cloud.store, 'service');
  return {
    create: async (name, from) => {
      // Only `find` reads the endpoints and identity.
      const endpoints = { api: 'http://api', swift: 'http://swift', s3: 'http://s3' };
      const parts = { objects: cloud.store, imageAccount, imageContainer, endpoints };
      const source = await sourceOf(cloud, from);
      if (await userObjects(parts as unknown as UserObjectsParts).share(source, name)) return;
      const { read, sizeBytes } = await openObject(cloud.store, source);
      await store().put(name, read(0, sizeBytes), sizeBytes);
    },
    read: async (name) => {
      const { read, sizeBytes } = await store().open(name);
      const chunks: Buffer[] = [];
      for await (const chunk of read(0, sizeBytes)) chunks.push(Buffer.from(chunk));
      return Buffer.concat(chunks);
    },
    list: async (prefix) => {
      const { containers } = cloud.store;
      const container = await unlessMissing(containers.open(imageAccount, imageContainer));
      const page = container && (await containers.list(container, { prefix, limit: 100 }));
      return page?.entries.flatMap(({ name }) => name ?? []) ?? [];
    },
    delete: (name) => store().delete(name),
  };
}
