/** The operator calls of `pileus image`. */
import * as fs from 'node:fs';
import type { LocalImage, LocalImages } from '#cloud/image';
import { guestName } from '#cloud/image/guest-image';
import { Failure } from '#common';
import type { ImageSummary } from '#core/control/calls/call-results';
import type { Handlers } from '#core/control/calls/call-table';
import type { Identity } from '#core/identity';
import type { Operations } from '#core/operations';
import type { Progress } from '#wire/operator/protocol';

export interface ImageCallParts {
  readonly identity: Identity;
  readonly operations: Operations;
}

export function imageCalls(images: LocalImages, parts: ImageCallParts): Handlers<'image-'> {
  return {
    'image-list': async () => {
      const lines = (await images.list()).map(lineOf);
      const guest = await unregistered(images, parts.operations);
      return guest === undefined ? lines : [...lines, guest];
    },
    'image-create': async ({ name, file, url, format, ...spec }, report) => {
      const owner = (await parts.identity.projectId('admin')) ?? null;
      const visibility = spec.public === true ? ('public' as const) : ('shared' as const);
      const image = { name, owner, visibility, diskFormat: format };
      if (url !== undefined) return lineOf(await images.download(image, url));
      if (file === undefined)
        throw new Failure(
          'invalid',
          'source-missing',
          'The image has no source. Specify a file or a URL',
        );
      const total = fs.statSync(file).size;
      return lineOf(await images.create(image, counted(file, total, report), total));
    },
  };
}

async function* counted(
  file: string,
  total: number,
  report: (progress: Progress) => void,
): AsyncGenerator<Buffer> {
  let done = 0;
  for await (const chunk of fs.createReadStream(file, { highWaterMark: 1024 * 1024 })) {
    done += chunk.length;
    report({ what: 'Storing the image', done, total, unit: 'bytes' });
    yield chunk;
  }
}

/** The entry for a guest image that is not registered yet, with its progress or a remedy. */
async function unregistered(
  images: LocalImages,
  operations: Operations,
): Promise<ImageSummary | undefined> {
  const operation = await operations.findLatest({ type: 'guest-image', id: guestName });
  if (operation === undefined || operation.state === 'succeeded') return undefined;
  if ((await images.list()).some(({ name }) => name === guestName)) return undefined;
  const reason = operation.error?.message;
  return {
    id: '',
    name: guestName,
    status: reason === undefined ? `being made (${operation.step})` : 'not there',
    ...(reason === undefined ? {} : { reason }),
  };
}

function lineOf(image: LocalImage): ImageSummary {
  const { id, name, status, size, diskFormat, visibility, reason, contentId } = image;
  return {
    id,
    name,
    status,
    visibility,
    ...(size === undefined ? {} : { size }),
    ...(diskFormat === undefined ? {} : { format: diskFormat }),
    ...(reason === undefined ? {} : { reason }),
    ...(contentId === undefined ? {} : { content: contentId }),
  };
}
