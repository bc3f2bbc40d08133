/** The sources of `pileus volume create --from`: images, files and objects. */
import { statSync } from 'node:fs';
import type { StoredBytes } from '#block-gateway';
import { Failure, ifThere, randomHex } from '#common';
import type { SparseBytes } from '#common/system/sparse';
import type { CallArguments } from '#core/control/calls/call-table';
import type { DiskImport, RawDisk } from '#core/disk-files';
import type { StoredContent } from '#core/disk-files/stored-content';
import { accountOf } from '#proxy/authenticator';
import type { Progress } from '#wire/operator/protocol';
import { adminProjectOf, type VolumeCallParts } from '../calls/find-volume.ts';
import { findOwnObject, openObject } from '../images/image-objects.ts';
import { serviceProject } from '../service-project.ts';
import { storedBytes } from './volume-objects.ts';

export type SourceParts = VolumeCallParts & { imports(): Promise<Omit<DiskImport, 'id'>> };

/** Loaded at the first import, since a cloud may run without the image service. */
const diskFiles = () => import('#core/disk-files');

interface Source {
  readonly sizeBytes?: number;
  readonly from?:
    | { readonly stream: SparseBytes }
    | { readonly volume: string }
    | { readonly bytes: StoredBytes };
}

type Request = Pick<CallArguments<'volume-create'>, 'file' | 'object' | 'image' | 'raw' | 'size'>;

const progressEveryMs = 500;

export async function withSource<T>(
  parts: SourceParts,
  request: Request,
  report: (progress: Progress) => void,
  use: (source: Source) => Promise<T>,
): Promise<T> {
  const { clock } = parts.context;
  const tell = () => {
    report({ what: 'Writing the volume', done: 0, total: 0, unit: 'bytes' });
    working = clock.after(progressEveryMs, tell);
  };
  let working = clock.after(progressEveryMs, tell);
  try {
    return await open(parts, request, use);
  } finally {
    working.cancel();
  }
}

/** An image's volume is cloned, and a raw object's blobs are shared. Anything else is copied. */
async function open<T>(
  parts: SourceParts,
  { file, object, image, raw, size }: Request,
  use: (source: Source) => Promise<T>,
): Promise<T> {
  if (image !== undefined)
    return await use({ from: { volume: (await parts.images.volumeOf(image)).volumeId } });
  const { content, shared } =
    object === undefined ? await openFile(file) : await openOwnObject(parts, object);
  if (content === undefined) return await use({});
  if (content.sizeBytes === 0)
    throw new Failure('invalid', 'disk-empty', `${object ?? file} is empty. Check the path`);
  const copy = ({ sizeBytes, bytes }: RawDisk) => {
    if (sizeBytes <= (size ?? sizeBytes))
      return use({ sizeBytes: size ?? sizeBytes, from: { stream: bytes } });
    const message = `The disk has ${sizeBytes} bytes, more than the volume. Request a larger size`;
    throw new Failure('invalid', 'bad-volume', message);
  };
  const { detectFormat, withRawDisk } = await diskFiles();
  if (raw !== true && (await detectFormat(content)) !== 'raw') {
    const id = randomHex(parts.context.random, 8);
    return await withRawDisk(content, { ...(await parts.imports()), id }, copy);
  }
  if (shared !== undefined) return await use({ from: { bytes: shared } });
  return await copy({ sizeBytes: content.sizeBytes, bytes: content.read(0, content.sizeBytes) });
}

interface Opened {
  readonly content?: StoredContent;
  readonly shared?: StoredBytes;
}

async function openFile(file: string | undefined): Promise<Opened> {
  if (file === undefined) return {};
  const found = ifThere(() => statSync(file));
  if (found?.isFile() === true)
    return { content: (await diskFiles()).sourceFileContent(file, found.size) };
  const message = `There is no file ${file}. Specify an existing file, CONTAINER/OBJECT or image:NAME`;
  throw new Failure('missing', 'source-missing', message);
}

async function openOwnObject(parts: SourceParts, path: string): Promise<Opened> {
  const slash = path.indexOf('/');
  if (slash <= 0)
    throw new Failure(
      'invalid',
      'bad-object',
      `The source ${path} is not CONTAINER/OBJECT. Specify an object, an existing file or image:NAME`,
    );
  const account = accountOf(await adminProjectOf(parts));
  const location = { container: path.slice(0, slash), object: path.slice(slash + 1) };
  const { objects, identity } = parts;
  const source = await findOwnObject(objects, account, location);
  const imageAccount = accountOf(await serviceProject(identity));
  return {
    content: await openObject(objects, source),
    shared: storedBytes({ objects, imageAccount }, source),
  };
}
