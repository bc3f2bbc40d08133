/** Finds the image that `--image` means, and uploads it if the cloud lacks it. */
import * as fs from 'node:fs';
import { Readable } from 'node:stream';
import { Failure } from '#common/failure';
import { findOnlyMatch } from '#common/input/only-match';
import { distributionNames, distributions } from './distributions.ts';
import { distributionSource, fileSource, type ImageSource, urlSource } from './image-sources.ts';
import { listServers } from './lookups.ts';
import { type Image, identified, image } from './resources.ts';
import { fieldOf, type Session } from './session.ts';
import type { Task } from './task.ts';

export interface ImageChoice {
  readonly image: string;
  readonly mirror?: string | undefined;
}

export const getImage = (api: Session, id: string): Promise<Image> =>
  api.get(`image/v2/images/${id}`, '', image);

export async function ensureImage(task: Task, choice: ImageChoice): Promise<Image> {
  const { api } = task;
  const listed = await api.list('image/v2/images?limit=1000', 'images', image);
  const all = listed.map((one) => ({ ...one, name: one.name ?? '' }));
  const own = all.filter(({ owner }) => owner === api.project.id);
  // An administrator sees every tenant's images, and must not boot a tenant's image by its name.
  const others = all.filter(
    ({ id, visibility }) => !api.isAdmin || visibility === 'public' || id === choice.image,
  );
  const naming = {
    kind: 'image',
    idOrName: choice.image,
    describe: (one: Image) => one.created_at,
    ranks: [({ visibility }: Image) => visibility === 'public'],
  };
  const named = findOnlyMatch(own, naming) ?? findOnlyMatch(others, naming);
  // A file may have changed since it gave an image its name.
  const isFile = named?.pileus_source !== undefined && fs.existsSync(choice.image);
  if (named !== undefined && !isFile) return await untilActive(task, named.id);
  const source = await sourceOf(task, choice);
  const { pileus_source: key } = source.fields;
  const stored = own.find((one) => key && one.pileus_source === key && one.status === 'active');
  return stored ?? (await uploadImage(task, source));
}

async function sourceOf(task: Task, { image: name, mirror }: ImageChoice): Promise<ImageSource> {
  const distribution = distributions.get(name);
  if (distribution !== undefined) return distributionSource(task, distribution, { name, mirror });
  if (name.includes('://')) return urlSource(task, name);
  if (name.includes('/') || fs.existsSync(name)) return fileSource(task, name);
  const message = `Project ${task.api.project.name} has no image ${name}. Give --image the name of an image, a file, a URL, or one of ${distributionNames}`;
  throw new Failure('missing', 'image-not-found', message);
}

export async function uploadImage(task: Task, { fields, data }: ImageSource): Promise<Image> {
  const { api } = task;
  const { id } = fieldOf(await api.send('POST', 'image/v2/images', fields), '', identified);
  const isUsed = async () =>
    (await listServers(api)).some((one) => one.image !== '' && one.image.id === id);
  task.onFailure(`image ${id}`, () => api.remove(`image/v2/images/${id}`), isUsed);
  await api.send('PUT', `image/v2/images/${id}/file`, Readable.from(data, { objectMode: false }));
  return await untilActive(task, id);
}

const untilActive = (task: Task, id: string): Promise<Image> =>
  task.until(`the data of image ${id}`, async () => {
    const now = await getImage(task.api, id);
    const message = `Image ${now.name ?? id} is ${now.status}. Choose another with --image`;
    if (['killed', 'deactivated'].includes(now.status))
      throw new Failure('conflict', 'image-not-active', message);
    return now.status === 'active' && now;
  });

/** In these distributions, cloud-init's user has the distribution's name. */
const namedUsers = ['almalinux', 'alpine', 'arch', 'centos', 'debian', 'fedora', 'rocky', 'ubuntu'];

export const loginUserOf = (of: Image | undefined): string =>
  of?.os_admin_user ?? namedUsers.find((name) => name === of?.os_distro) ?? 'root';
