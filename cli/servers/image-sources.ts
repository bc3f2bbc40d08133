/** The data of a new image: a file, a URL, or a distribution with its published checksum. */
import { createHash } from 'node:crypto';
import * as fs from 'node:fs';
import { basename } from 'node:path';
import { fetch } from 'undici';
import { Failure, isFailure, messageOf } from '#common/failure';
import { dispatcherForAny } from '#common/http/outgoing';
import { parseUrl } from '#common/input/urls';
import { watchDiskFile } from '#common/system/disk-file';
import { decodeText } from '#common/text';
import type { Distribution } from './distributions.ts';
import type { Task } from './task.ts';

export interface ImageSource {
  /** For Glance. `pileus_source` lets a later command find the image of this file or URL. */
  readonly fields: { readonly name: string; readonly [property: string]: string };
  readonly data: AsyncIterable<Uint8Array>;
}

type Transfer = Pick<Task, 'signal' | 'line'>;
const checksumListBytesMax = 1024 * 1024;

export async function fileSource(transfer: Transfer, path: string): Promise<ImageSource> {
  let checkUnchanged: (() => void) | undefined;
  async function* read(what: string) {
    try {
      const stats = fs.statSync(path);
      if (!stats.isFile()) throw new Error('it is not a regular file');
      checkUnchanged ??= watchDiskFile(path);
      const stream = fs.createReadStream(path, { highWaterMark: 1024 * 1024 });
      yield* counted(transfer, stream, { what, total: stats.size });
      checkUnchanged();
    } catch (cause) {
      if (isFailure(cause, 'conflict')) throw cause;
      const message = `Cannot read the image ${path}: ${messageOf(cause)}`;
      throw new Failure('invalid', 'file-unreadable', message, { cause });
    }
  }
  const hash = createHash('sha256');
  for await (const chunk of read('Reading the image')) hash.update(chunk);
  const fields = { name: basename(path), pileus_source: `file:${hash.digest('hex')}` };
  return { fields, data: read('Storing the image') };
}

export function urlSource(transfer: Transfer, text: string): ImageSource {
  const url = parseUrl(text);
  // Hashed, because a presigned URL holds a secret.
  const pileus_source = `url:${createHash('sha256').update(url.href).digest('hex')}`;
  const fields = { name: basename(url.pathname) || url.hostname, pileus_source };
  return { fields, data: download(transfer, url) };
}

export async function distributionSource(
  transfer: Transfer,
  { distro, site, folder, file, hash }: Distribution,
  { name, mirror = site }: { readonly name: string; readonly mirror?: string | undefined },
): Promise<ImageSource> {
  const list = new URL(`${mirror}/${folder}/${hash.toUpperCase()}SUMS`);
  const expected = await publishedChecksum(transfer, list, file);
  // The last chunk is held back, so that a wrong image is never complete in the cloud.
  async function* verified() {
    const actual = createHash(hash);
    let held: Uint8Array | undefined;
    for await (const chunk of download(transfer, new URL(file, list))) {
      if (held !== undefined) yield held;
      actual.update(chunk);
      held = chunk;
    }
    const message = `${file} does not match its checksum in ${list}. The site may be in the middle of an update: try again, or use another --mirror`;
    if (actual.digest('hex') !== expected) throw new Failure('corrupt', 'bad-checksum', message);
    if (held !== undefined) yield held;
  }
  const fields = { name, os_distro: distro, os_admin_user: distro, architecture: 'x86_64' };
  return { fields, data: verified() };
}

async function publishedChecksum(transfer: Transfer, list: URL, file: string): Promise<string> {
  let bytes = Buffer.alloc(0);
  for await (const chunk of download(transfer, list)) {
    bytes = Buffer.concat([bytes, chunk]);
    if (bytes.length > checksumListBytesMax) break;
  }
  const lines = decodeText(bytes, list.href, { lineEnds: 'lf' }).matchAll(/^(\w+) +\*?(\S+)/gm);
  const checksum = [...lines].find(([, , name]) => name === file)?.[1];
  if (checksum !== undefined) return checksum.toLowerCase();
  const message = `${list} has no checksum of ${file}. Use another --mirror, or give the image as a file`;
  throw new Failure('missing', 'no-checksum', message);
}

async function* download(transfer: Transfer, url: URL): AsyncGenerator<Uint8Array> {
  try {
    if (url.username || url.password) throw new Error('a login in the URL is not supported');
    const headers = { 'accept-encoding': 'identity' };
    const response = await fetch(url, {
      dispatcher: await dispatcherForAny(),
      headers,
      signal: transfer.signal,
    });
    if (!response.ok || response.body === null) throw new Error(`HTTP status ${response.status}`);
    if (url.protocol === 'https:' && !response.url.startsWith('https:'))
      throw new Error('it redirects to an address without TLS');
    const total = Number(response.headers.get('content-length'));
    yield* counted(transfer, response.body, { what: 'Downloading the image', total });
  } catch (cause) {
    if (isFailure(cause)) throw cause;
    const why = messageOf(cause instanceof Error ? (cause.cause ?? cause) : cause);
    const message = `Cannot download ${url.origin}${url.pathname}: ${why}. Check the address, or give the image as a file`;
    throw new Failure('unreachable', 'download-failed', message, { cause });
  }
}

async function* counted(
  { signal, line }: Transfer,
  chunks: AsyncIterable<Uint8Array>,
  progress: { readonly what: string; readonly total: number },
): AsyncGenerator<Uint8Array> {
  let done = 0;
  for await (const chunk of chunks) {
    signal.throwIfAborted();
    done += chunk.length;
    line.show({ ...progress, done, unit: 'bytes' });
    yield chunk;
  }
}
