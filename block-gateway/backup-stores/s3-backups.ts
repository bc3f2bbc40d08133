/** A backup store in a bucket of an external S3 endpoint. */

import { Buffer } from 'node:buffer';
import { isFailure, joinChunks } from '#common';
import {
  defaultRegion,
  type S3Endpoint,
  type S3Request,
  type S3Response,
} from '#common/http/s3-client';
import type { RetryTiming } from '#common/http/store-client';
import { type OutgoingGate, passGate } from '#common/outgoing-gate';
import type { BackupStore } from '../volumes/backups/backup-types.ts';
import { backupObjectMissing, badBackupName } from './backup-failures.ts';
import { expectStatus, requestS3 } from './backup-requests.ts';
import { entriesOf } from './folder-entries.ts';
import { type ListingPage, type ListingRange, listingPages } from './s3-listing.ts';

export type S3BackupStore = Pick<BackupStore, 'put' | 'get' | 'has' | 'delete'>;

export interface S3Store extends BackupStore {
  get(
    name: string,
    range?: { readonly offset: number; readonly length: number },
    versionId?: string,
  ): Promise<Buffer>;
  pages(range: ListingRange): AsyncIterable<ListingPage>;
  readonly root: string;
  /** `path` follows the bucket's name. */
  send(method: S3Request['method'], path: string): Promise<S3Response>;
}

interface S3Place {
  readonly target: S3Endpoint;
  readonly bucket: string;
  /** All names are relative to this prefix, which is empty or ends in a slash. */
  readonly root?: string;
  readonly signal?: AbortSignal | undefined;
  /** While this gate is closed, the store can only be read. */
  readonly outgoing?: OutgoingGate | undefined;
}

/** The first `put` creates the bucket if it does not exist. */
export function s3Backups(
  { target, bucket, root = '', signal, outgoing }: S3Place,
  timing: RetryTiming,
): S3Store {
  const request = async (one: S3Request) => {
    if (!['GET', 'HEAD'].includes(one.method)) passGate(outgoing, `change the bucket ${bucket}`);
    return await requestS3(
      target,
      { ...one, path: `/${bucket}${one.path}`, ...(signal && { signal }) },
      timing,
    );
  };
  const send = (method: S3Request['method'], path: string, body?: Buffer) =>
    request({ method, path, body });
  async function* pages({ prefix, startAfter, ...rest }: ListingRange) {
    const range = {
      ...rest,
      prefix: root + prefix,
      ...(startAfter && { startAfter: root + startAfter }),
    };
    for await (const page of listingPages((query) => send('GET', query), range))
      yield page.map((entry) => ({ ...entry, name: entry.name.slice(root.length) }));
  }
  const createBucket = async () =>
    expectStatus(await send('PUT', '', newBucket(target)), [200, 409]);
  const upload = async (key: string, body: Buffer): Promise<S3Response> => {
    try {
      return await send('PUT', key, body);
    } catch (error) {
      if (!isConnectionReset(error)) throw error;
      // A store that refuses before reading the body resets the connection. An empty upload reveals
      // its reason.
      const probe = await send('PUT', `${key}.probe`, Buffer.alloc(0));
      if (probe.status >= 300) return probe;
      await send('DELETE', `${key}.probe`);
      throw error;
    }
  };
  let isBucketChecked = false;
  return {
    root,
    send,
    put: async (name, chunks) => {
      const [key, body] = [objectPath(root + name), joinChunks(chunks)];
      // Only 404 counts: a key without ListBucket gets 403 here and may still write.
      if (!isBucketChecked && (await send('HEAD', '')).status === 404) await createBucket();
      isBucketChecked = true;
      let response = await upload(key, body);
      if (response.status === 404) {
        await createBucket();
        response = await upload(key, body);
      }
      expectStatus(response, [200]);
    },
    get: async (name, range, versionId) => {
      const headers = range && {
        Range: `bytes=${range.offset}-${range.offset + range.length - 1}`,
      };
      const response = await request({
        method: 'GET',
        path:
          objectPath(root + name) +
          (versionId ? `?versionId=${encodeURIComponent(versionId)}` : ''),
        ...(headers && { headers }),
      });
      if (response.status === 404) throw backupObjectMissing(name);
      // As with a file, a range beyond the end gives fewer bytes.
      if (range !== undefined && response.status === 416) return Buffer.alloc(0);
      expectStatus(response, range === undefined ? [200] : [200, 206]);
      if (range === undefined || response.status === 206) return response.body;
      return response.body.subarray(range.offset, range.offset + range.length);
    },
    pages,
    list: (prefix) => entriesOf(prefix, pages({ prefix, delimiter: '/' })),
    has: async (name) => {
      const response = await send('HEAD', objectPath(root + name));
      expectStatus(response, [200, 404]);
      return response.status === 200;
    },
    delete: async (name) =>
      expectStatus(await send('DELETE', objectPath(root + name)), [200, 204, 404]),
  };
}

const isConnectionReset = (error: unknown): boolean =>
  isFailure(error) &&
  error.cause instanceof Error &&
  ['ECONNRESET', 'EPIPE', 'UND_ERR_SOCKET'].includes(Reflect.get(error.cause, 'code'));

/** Names come from records that may have been imported: no name may lead out of its bucket. */
export function objectPath(name: string): string {
  const parts = name.split('/');
  if (parts.some((part) => part === '' || part === '.' || part === '..')) throw badBackupName(name);
  return `/${parts.map(encodeURIComponent).join('/')}`;
}

/** S3 requires a location constraint outside the default region. */
function newBucket({ region = defaultRegion }: S3Endpoint): Buffer {
  if (region === defaultRegion) return Buffer.alloc(0);
  return Buffer.from(
    '<CreateBucketConfiguration xmlns="http://s3.amazonaws.com/doc/2006-03-01/">' +
      `<LocationConstraint>${region}</LocationConstraint></CreateBucketConfiguration>`,
  );
}
