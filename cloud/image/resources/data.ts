/** Uploading, staging and downloading image data. */

import { lendForeign, parseSingleRange } from '#common';
import type { Route } from '#core/api';
import { type ImageCaller, isAdmin, type Request, route } from '../caller.ts';
import { openContent } from '../content/contents.ts';
import { recordingChecksums } from '../content/from-volume.ts';
import { receiveData, stageData } from '../content/transfers.ts';
import type { ImageCore, Tx } from '../core.ts';
import { conflict, forbidden, imageFailure, invalid } from '../failures.ts';
import { getImage } from '../images/access.ts';
import { refuseSigned } from '../images/changing.ts';
import type { ImageRecord } from '../images/records.ts';
import { storeId } from '../images/view.ts';

const octets = ['application/octet-stream'];

export function dataRoutes(core: ImageCore): Route<ImageCaller>[] {
  return [
    route.put('/v2/images/:image_id/file', {
      policy: 'any-token',
      body: 'stream',
      mediaTypes: octets,
      handle: async (request) => {
        const read = async (tx: Tx) => {
          const image = await getImage(core, request, 'upload_image', tx);
          checkStore(request);
          return checkReady(image, 'saving', request.headers[detectHeader] === 'true');
        };
        await receiveData(core, read, received(request));
        return { status: 204 };
      },
    }),
    route.put('/v2/images/:image_id/stage', {
      policy: 'any-token',
      body: 'stream',
      mediaTypes: octets,
      handle: async (request) => {
        const read = async (tx: Tx) =>
          checkReady(await getImage(core, request, 'modify_image', tx), 'uploading');
        await stageData(core, read, received(request));
        return { status: 204 };
      },
    }),
    route.get('/v2/images/:image_id/file', {
      policy: 'any-token',
      handle: (request) => download(core, request),
    }),
  ];
}

function received(request: Request<AsyncIterable<Uint8Array>>) {
  const length = request.headers['content-length'];
  return {
    body: lent(request.body),
    ...(length === undefined ? {} : { lengthBytes: Number(length) }),
  };
}

/** Lets the object store free each chunk once it is stored, so uploads create no garbage. */
async function* lent(body: AsyncIterable<Uint8Array>): AsyncGenerator<Buffer> {
  for await (const { buffer, byteOffset, byteLength } of body)
    yield lendForeign(Buffer.from(buffer, byteOffset, byteLength));
}

function checkStore(request: Request): void {
  const store = request.headers['x-image-meta-store'];
  if (store !== undefined && store !== storeId)
    throw invalid(`Unknown scheme '${String(store).slice(0, 64)}' found in URI`);
}

/** An extension: the upload to an image without a `disk_format` sets both formats. */
const detectHeader = 'x-pileus-detect-format';

function checkReady(image: ImageRecord, next: string, detects = false): ImageRecord {
  const missingOnes = [
    ...(image.disk_format === null ? ['disk_format'] : []),
    ...(image.container_format === null ? ['container_format'] : []),
  ];
  // Staging needs no formats yet. The import requires them.
  if (next === 'saving' && missingOnes.length > 0 && !(detects && image.disk_format === null))
    throw invalid(`Properties ${missingOnes.join(', ')} must be set prior to saving data.`);
  refuseSigned(image);
  if (image.status !== 'queued' && image.status !== 'killed')
    throw conflict(`Image status transition from ${image.status} to ${next} is not allowed`);
  return image;
}

async function download(core: ImageCore, request: Request) {
  const image = await getImage(core, request, 'download_image');
  if (image.status === 'deactivated' && !isAdmin(request))
    throw forbidden('The requested image has been deactivated. Image data download is forbidden.');
  if (image.content_id === null || image.size === null) return { status: 204 };
  const { content_id: contentId, size } = image;
  const { offset, length, partial } = rangeOf(request, size);
  return {
    status: partial ? 206 : 200,
    headers: {
      'Content-Type': 'application/octet-stream',
      'Content-Length': String(length),
      'Accept-Ranges': 'bytes',
      ...(image.checksum === null ? {} : { 'Content-MD5': image.checksum }),
      ...(partial ? { 'Content-Range': `bytes ${offset}-${offset + length - 1}/${size}` } : {}),
    },
    stream: async () => {
      const bytes = (await openContent(core, contentId)).read(offset, length);
      if (image.checksum !== null || length < size) return bytes;
      return recordingChecksums(core, { id: image.id, content_id: contentId }, bytes);
    },
  };
}

/** Accepts `Range`, and the `Content-Range` that older Glance clients send. */
function rangeOf(request: Request, size: number) {
  const { range } = request.headers;
  const older = /^bytes (\d{1,15})-(\d{1,15})\/(\d{1,15}|\*)$/.exec(
    String(request.headers['content-range'] ?? ''),
  );
  const requested = range ?? (older === null ? undefined : `bytes=${older[1]}-${older[2]}`);
  const parsed = parseSingleRange(requested, size);
  if (parsed === 'unsatisfiable') throw imageFailure('range-invalid', {});
  if (parsed === 'whole') return { offset: 0, length: size, partial: false };
  return { ...parsed, partial: true };
}
