/**
 * Creates a server that its user can log in to. Each step registers its own rollback.
 *
 * 1. Check the input, and take what quotas can refuse: a network, an address, a volume, a key pair.
 * 2. Find or upload the image, which can take minutes, and choose a flavor that holds it.
 * 3. Create the server, and mark what is deleted with it.
 * 4. Give the server the address, and wait for a login.
 */

import Type from 'typebox';
import { Failure } from '#common/failure';
import { findOnlyMatch } from '#common/input/only-match';
import { LaidOutFailure } from '../error-lines.ts';
import { deleteVolume } from './delete-server.ts';
import { ensureImage, type ImageChoice, loginUserOf } from './images.ts';
import { act, listServers, readServer, readVolume, untilDeleted, untilStatus } from './lookups.ts';
import {
  associateAddress,
  markNetworking,
  type NetworkChoice,
  prepareNetworking,
} from './networking.ts';
import { createdFor, type Flavor, flavor, type Image } from './resources.ts';
import { type Session, unless } from './session.ts';
import { ensureKey, untilLogin } from './ssh.ts';
import type { Task } from './task.ts';
import { guestSetupOf, readUserData } from './user-data.ts';

export interface NewServer extends ImageChoice, NetworkChoice {
  readonly size?: string | undefined;
  /** In bytes. */
  readonly volume?: number | undefined;
  readonly cloudInit?: string | undefined;
  readonly user?: string | undefined;
  readonly wait: boolean;
}

const gib = 2 ** 30;

/** `mounts` is the guest's `/proc/mounts`, after a login. */
export async function createServer(task: Task, name: string, spec: NewServer) {
  const { api } = task;
  const userData = spec.cloudInit === undefined ? undefined : readUserData(spec.cloudInit);
  if ((await listServers(api)).some((one) => one.name === name)) {
    const message = `Project ${api.project.name} already has a server ${name}. Choose another name`;
    throw new Failure('conflict', 'server-exists', message);
  }
  const flavors = await listFlavors(api, spec.size);
  const networking = await prepareNetworking(task, name, spec);
  const volumes = spec.volume === undefined ? [] : [await createVolume(task, name, spec.volume)];
  const key_name = await ensureKeyPair(task);
  const image = await ensureImage(task, spec);
  const user = spec.user ?? loginUserOf(image);
  const { metadata, user_data } = guestSetupOf(userData, volumes.length > 0);
  const id = await api.create('compute/servers', 'server', {
    name,
    key_name,
    user_data,
    metadata: { ...metadata, 'pileus-user': user },
    imageRef: image.id,
    flavorRef: smallestFor(image, flavors).id,
    networks: [{ uuid: networking.networkId }],
    security_groups: [{ name: 'default' }, { name: networking.groupId }],
    block_device_mapping_v2: volumes.map((uuid) => ({
      uuid,
      source_type: 'volume',
      destination_type: 'volume',
    })),
  });
  task.onFailure(`server ${id}`, async () => {
    await unless('missing', act(api, id, { forceDelete: null }));
    await untilDeleted(task, id);
  });
  task.keepAllIf(async () => (await wasUsed(api, id)) && 'the server was changed meanwhile');
  await markNetworking(api, networking, id);
  for (const one of volumes)
    await api.send('PUT', `volumev3/volumes/${one}`, { volume: { description: createdFor(id) } });
  await untilStatus(task, id, 'ACTIVE');
  await associateAddress(api, networking, id);
  if (!spec.wait) return { id, mounts: '' };
  const login = await untilLogin(task, { server: await readServer(api, id), user });
  if (login.user !== user)
    await api.send('POST', `compute/servers/${id}/metadata`, {
      metadata: { 'pileus-user': login.user },
    });
  return { id, mounts: login.mounts };
}

/** The wait for a login takes minutes, in which a user or the guest may write to the disks. */
async function wasUsed(api: Session, id: string): Promise<boolean> {
  const now = await unless('missing', readServer(api, id));
  if (now === undefined || !['BUILD', 'ACTIVE', 'ERROR'].includes(now.status)) return true;
  const schema = Type.Array(Type.Object({ action: Type.String() }));
  const all = await api.get(`compute/servers/${id}/os-instance-actions`, 'instanceActions', schema);
  return all.some(({ action }) => action !== 'create');
}

async function listFlavors(api: Session, idOrName: string | undefined): Promise<Flavor[]> {
  const all = await api.list('compute/flavors/detail', 'flavors', flavor);
  if (idOrName === undefined) return all;
  const describe = ({ ram, disk }: Flavor) => `${ram} MiB of memory, ${disk} GiB of disk`;
  const found = findOnlyMatch(all, { kind: 'flavor', idOrName, describe });
  if (found !== undefined) return [found];
  const sizes = all.map((one) => `  ${one.name}: ${describe(one)}`);
  throw new LaidOutFailure('missing', 'flavor-not-found', [
    `There is no size ${idOrName}. Use:`,
    ...sizes,
  ]);
}

/** Extra specs may ask for bare metal or another hypervisor, so such flavors come last. */
const rankOf = ({ extra_specs = {} }: Flavor): number => Math.sign(Object.keys(extra_specs).length);

function smallestFor(image: Image, flavors: readonly Flavor[]): Flavor {
  const diskGib = Math.max(image.min_disk, Math.ceil((image.virtual_size ?? 0) / gib));
  const [smallest] = flavors
    .filter(({ ram, disk }) => ram >= image.min_ram && (disk === 0 || disk >= diskGib))
    .sort(
      (one, other) => rankOf(one) - rankOf(other) || one.ram - other.ram || one.disk - other.disk,
    );
  if (smallest !== undefined) return smallest;
  const memory = image.min_ram > 0 ? ` and ${image.min_ram} MiB of memory` : '';
  const message = `Image ${image.name} needs ${diskGib} GiB of disk${memory}. Choose a larger --size`;
  throw new Failure('invalid', 'flavor-too-small', message);
}

async function createVolume(task: Task, server: string, sizeBytes: number): Promise<string> {
  const fields = { name: `${server}-data`, size: Math.ceil(sizeBytes / gib) };
  const id = await task.api.create('volumev3/volumes', 'volume', fields);
  task.onFailure(`volume ${id}`, () => deleteVolume(task, id));
  // The creation of the server refuses a volume that has failed.
  const isCreated = async () => (await readVolume(task.api, id)).status !== 'creating';
  await task.until('the volume', isCreated);
  return id;
}

async function ensureKeyPair(task: Task): Promise<string> {
  const { api } = task;
  const keypair = await ensureKey();
  const path = `compute/os-keypairs/${keypair.name}`;
  if (await unless('missing', api.send('GET', path))) return keypair.name;
  const isUsed = async () => (await listServers(api)).some((one) => one.key_name === keypair.name);
  if (await unless('conflict', api.send('POST', 'compute/os-keypairs', { keypair })))
    task.onFailure(`key pair ${keypair.name}`, () => api.remove(path), isUsed);
  return keypair.name;
}
