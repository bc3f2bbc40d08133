/** Reads templates from the object store with the caller's rights, or from allowed hosts. */

import { download } from '#cloud/image';
import type { TemplateReader, TemplateStore } from '#cloud/orchestration';
import { Failure, isFailure } from '#common';
import { readBody } from '#common/http/store-client';
import { accountOf } from '#proxy/authenticator';
import { imageContainer, type ObjectStore } from '../../interfaces/storage-calls.ts';
import type { ServerContext } from '../../process/context.ts';
import { type UserObjectsParts, userObjects } from '../images/image-objects.ts';
import { serviceProject } from '../service-project.ts';

export type TemplateStoreParts = Pick<UserObjectsParts, 'objects' | 'identity' | 'endpoints'>;

const filesMax = 1_000;
const downloadTimeoutMs = 30_000;

export function templateStore(
  { objects, identity, endpoints }: TemplateStoreParts,
  { settings }: Pick<ServerContext, 'settings'>,
): TemplateStore {
  const find = async (url: string, reader: TemplateReader) => {
    const imageAccount = accountOf(await serviceProject(identity));
    const own = userObjects({ objects, identity, endpoints, imageAccount, imageContainer });
    const source = await own.find(url, reader);
    return source === undefined ? undefined : await own.open(source);
  };
  const read = async (url: string, reader: TemplateReader, bytesMax: number) => {
    const stored = await find(url, reader);
    if (stored === undefined) return undefined;
    if (stored.sizeBytes > bytesMax) throw tooLarge(bytesMax);
    return await bytesOf(stored.read(0, stored.sizeBytes), bytesMax);
  };
  return {
    read: async (url, reader, bytesMax) =>
      (await read(url, reader, bytesMax)) ??
      (await elsewhere(url, settings.orchestration.templateHosts, bytesMax)),
    readAll: async (container, reader, bytesMax) => {
      const account = accountOf(reader.projectId);
      const { entries, more } = await listed(objects, account, container);
      if (more)
        throw new Failure(
          'invalid',
          'too-many-files',
          `The template container has more than ${filesMax} files. Remove those that the stack does not use`,
        );
      const files: Record<string, Uint8Array> = {};
      let left = bytesMax;
      for (const { name } of entries) {
        if (name === undefined) continue;
        const path = [container, name].map(encodeURIComponent).join('/');
        const file = (await read(`swift://${path}`, reader, left)) ?? new Uint8Array();
        left -= file.length;
        files[name] = file;
      }
      return files;
    },
  };
}

/** Access is checked at the first object. An empty container reveals nothing. */
async function listed(objects: ObjectStore, account: string, name: string) {
  try {
    const container = await objects.containers.open(account, name);
    return await objects.containers.list(container, { limit: filesMax });
  } catch (error) {
    if (isFailure(error, 'missing'))
      throw new Failure(
        'missing',
        'source-missing',
        `There is no container ${name}. Check the name with swift list`,
        {
          cause: error,
          worded: true,
        },
      );
    throw error;
  }
}

const tooLarge = (bytesMax: number) =>
  new Failure(
    'invalid',
    'file-too-large',
    `The template or its files have more than ${bytesMax} bytes. Make them smaller`,
    { worded: true },
  );

const bytesOf = (body: AsyncIterable<Uint8Array>, bytesMax: number): Promise<Uint8Array> =>
  readBody(body, { bytesMax, tooLarge: () => tooLarge(bytesMax) });

/** As for image downloads, internal addresses are refused unless the setting names the host. */
async function elsewhere(
  text: string,
  names: readonly string[],
  bytesMax: number,
): Promise<Uint8Array | undefined> {
  const url = URL.parse(text) ?? undefined;
  const host = url?.hostname.toLowerCase() ?? '';
  const named = names.filter((one) => one !== '*');
  if (url === undefined || !(names.includes('*') || named.includes(host))) return undefined;
  const guard = {
    webDownloadHosts: named,
    webDownloadPorts: ['*'],
    webDownloadTimeoutMs: downloadTimeoutMs,
    uploadIdleMs: downloadTimeoutMs,
  };
  const response = await download(guard, text, new AbortController().signal);
  try {
    return await bytesOf(response.body, bytesMax);
  } finally {
    await response.close();
  }
}
