/**
 * A PUT of a tar file with `x-amz-meta-snowball-auto-extract: true` stores its files as objects.
 *
 * 1. Stage the archive. Its signature and checksums are verified only at its end.
 * 2. Read it, and check its format, its limits and the caller's rights for each key.
 * 3. Read it again, and run PutObject for each file.
 */

import { buffer } from 'node:stream/consumers';
import type { Header } from 'tar-stream';
import { isFailure, Pacer } from '#common';
import { headerOfText } from '#common/http/header-text';
import type { StagedBody } from '#objects';
import { guessContentType } from '../../content-types.ts';
import { singleChunk } from '../../exchange.ts';
import { openBody } from '../body/open-body.ts';
import type { Operation, S3Services } from '../context.ts';
import type { Archive, AuthorizedKey } from '../dispatch/targets.ts';
import { checksumHeaders } from '../reply/checksum-headers.ts';
import { renderedError } from '../reply/render-error.ts';
import { emptyReply } from '../reply/reply.ts';
import { invalidRequest, S3Failure } from '../reply/s3-failure.ts';
import { fieldsOfWrite } from '../reply/write-fields.ts';
import { checkedKey } from '../request/address.ts';
import type { S3Reply, S3Request } from '../request/request.ts';
import { customerKeyOf, writeKeyOf } from '../sse.ts';
import { shortened } from '../xml/schema.ts';
import { archivePrefixOf, isOn, notImplemented, relativePath } from './extensions.ts';
import { readArchive } from './read-archive.ts';

const option = 'x-amz-meta-minio-snowball-';
/**
 * These headers describe the archive. The other headers, such as tags and locks, apply to each
 * object.
 */
const ofArchive =
  /^(content-|transfer-encoding$|x-amz-(checksum-|sdk-checksum|trailer|decoded-|meta-(minio-)?snowball-))/;
const paxPrefix = 'minio.metadata.';
/** What an entry may set in PAX records. */
const ofEntry =
  /^(content-(type|disposition|encoding|language)|cache-control|expires|x-amz-(meta-[\w.-]+|tagging|storage-class))$/;
/** Files up to this size are buffered, so that several are stored at once. */
const bufferedBytesMax = 65_536;
const inFlightMax = 16;

interface Extracting {
  readonly request: S3Request;
  readonly services: S3Services;
  readonly archive: Archive;
}

export async function autoExtract(extracting: Extracting, putObject: Operation): Promise<S3Reply> {
  const { request, services } = extracting;
  const { container } = extracting.archive;
  const extraction = new Extraction(extracting);
  const encryption = await writeKeyOf(request, container, services);
  const opened = await openBody(request);
  const upload = {
    container,
    body: opened.body,
    customerKey: customerKeyOf(request.head),
    ...(opened.length === undefined ? {} : { length: opened.length }),
    ...(opened.md5 === undefined ? {} : { expectedMd5: opened.md5 }),
    ...(encryption === undefined ? {} : { encryption }),
  };
  return await services.objects.withStagedBody(upload, async (archive) => {
    await extraction.check(archive);
    await extraction.store(archive, putObject);
    return emptyReply(200, { etag: `"${archive.md5}"`, ...checksumHeaders(opened.checksums()) });
  });
}

class Extraction {
  private readonly prefix: string;
  private readonly request: S3Request;
  private readonly services: S3Services;
  private readonly archive: Archive;
  private readonly pacer: Pacer;
  private stored = 0;

  constructor({ request, services, archive }: Extracting) {
    this.request = request;
    this.services = services;
    this.archive = archive;
    this.pacer = new Pacer(services.clock);
    this.prefix = archivePrefixOf(request);
  }

  async check(archive: StagedBody): Promise<void> {
    for await (const { header } of readArchive(archive)) {
      await this.pacer.pause();
      await this.forEntry(header, async ({ request, container }) => {
        await fieldsOfWrite(request, container, this.services);
      });
    }
  }

  async store(archive: StagedBody, putObject: Operation): Promise<void> {
    const running = new Map<string | undefined, Promise<void>>();
    const { ticket } = this.request;
    const errors: unknown[] = [];
    const write = (header: Header, wire: AsyncIterable<Buffer>) =>
      this.forEntry(header, async ({ request, container }) => {
        await putObject({ ...request, wire }, this.services, container);
        this.stored += 1;
      });
    try {
      for await (const { header, body } of readArchive(archive)) {
        await this.pacer.pause();
        const path = relativePath(header.name);
        // Of two entries with one name, the later entry wins.
        await running.get(path);
        if (running.size >= inFlightMax) await Promise.race(running.values());
        if (errors.length > 0) break;
        if ((header.size ?? 0) > bufferedBytesMax) {
          await ticket.next();
          await write(header, ticket.paced(body));
          continue;
        }
        const bytes = await buffer(body);
        const written = ticket
          .part(() => write(header, singleChunk(bytes)), bytes.length)
          .catch((error: unknown) => void errors.push(error))
          .finally(() => running.delete(path));
        running.set(path, written);
      }
    } finally {
      await Promise.all(running.values());
    }
    if (errors.length > 0) throw errors[0];
  }

  /** Runs `step` with the entry's own authorized PUT, unless the entry is skipped. */
  private async forEntry(
    header: Header,
    step: (put: AuthorizedKey) => Promise<void>,
  ): Promise<void> {
    try {
      const key = this.keyOf(header);
      if (key === undefined) return;
      await step(await this.archive.openMember(key, (sent) => headersOf(header, key, sent)));
    } catch (cause) {
      if (!isFailure(cause)) throw cause;
      const { code, status, message, headers } = renderedError(cause);
      if (status < 500 && isOn(this.request.head, `${option}ignore-errors`)) return;
      throw new S3Failure(code, {
        message: `Cannot extract ${shortened(header.name)}, after ${this.stored} objects were stored: ${message}`,
        headers,
        cause,
      });
    }
  }

  /** Undefined for links and devices, which MinIO does not store either. */
  private keyOf({ name, type }: Header): string | undefined {
    const path = relativePath(name).replace(/\/$/, '');
    if (type === null || type === undefined)
      throw invalidRequest(
        'The entry has an unsupported type. Create the archive without sparse files.',
      );
    if (path.includes('\ufffd')) throw invalidRequest('The name is not UTF-8. Rename the file.');
    if (path === '') return undefined;
    if (type === 'file' || type === 'contiguous-file') return checkedKey(this.prefix + path);
    const isStored = type === 'directory' && !isOn(this.request.head, `${option}ignore-dirs`);
    return isStored ? checkedKey(`${this.prefix}${path}/`) : undefined;
  }
}

function headersOf(
  { pax, size = 0, type }: Header,
  key: string,
  sent: ReadonlyMap<string, string>,
): Map<string, string> {
  const headers = new Map([...sent].filter(([name]) => !ofArchive.test(name)));
  headers.set('content-length', String(type === 'directory' ? 0 : size));
  headers.set('content-type', guessContentType(key));
  for (const [record, value] of Object.entries(pax ?? {})) {
    if (!record.startsWith('minio.')) continue;
    const name = record.startsWith(paxPrefix) ? record.slice(paxPrefix.length).toLowerCase() : '';
    if (!ofEntry.test(name))
      throw notImplemented(`PAX record ${shortened(record)}`, 'Create the archive without it');
    headers.set(name, headerOfText(String(value)));
  }
  return headers;
}
