/** `PUT …?extract-archive=tar|tar.gz|tar.bz2`: stores each file by a subrequest. */

import { Buffer } from 'node:buffer';
import { Duplex, Readable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { createGunzip } from 'node:zlib';
import { extract, type Header as TarHeader } from 'tar-stream';
import { extractionBytes, isFailure, messageOf, needMemory } from '#common';
import type { Reply } from '../../exchange.ts';
import { isSuccess, refusal, renderFailure, renderingFailures, statusLine } from '../refusal.ts';
import { headersOf, subRequest } from '../sub-request.ts';
import type { SwiftPath } from '../swift-path.ts';
import {
  type SwiftHandler,
  type SwiftRequest,
  type SwiftServices,
  ticketOf,
} from '../swift-request.ts';
import { encodePercent, toHeader } from '../text.ts';
import { type ReportFormat, renderReport, reportFormat } from './bulk-report.ts';
import { bunzip2, bunzip2Bytes } from './bunzip2.ts';

const forms = new Map<string, { readonly bytes: number; readonly create?: () => Duplex }>([
  ['tar', { bytes: 0 }],
  ['tar.gz', { bytes: 0, create: () => createGunzip() }],
  ['tar.bz2', { bytes: bunzip2Bytes, create: () => Duplex.from(bunzip2) }],
]);

const shownPathMax = 1024 + 256 + 2;

export async function extractArchive(
  request: SwiftRequest,
  next: SwiftHandler,
  services: SwiftServices,
): Promise<Reply> {
  const { exchange, query } = request;
  const type = (query.get('extract-archive') ?? '').toLowerCase().replace(/^\.+|(?<!\.)\.+$/g, '');
  const unpack = forms.get(type);
  if (unpack === undefined) throw refusal('bad-request', `Unsupported archive format`);
  if (exchange.body.length === undefined && exchange.headers['transfer-encoding'] !== 'chunked')
    throw refusal('length-required');
  const format = reportFormat(exchange);
  const job = new Extraction(request, next, services);
  if (isAnonymous(request)) return job.stopped(format, refusal('unauthorized'));
  await needMemory(extractionBytes + unpack.bytes);
  const archive = extract();
  const source = Readable.from(exchange.body, { objectMode: false });
  const unpacked = unpack.create?.();
  const reading =
    unpacked === undefined ? pipeline(source, archive) : pipeline(source, unpacked, archive);
  // The failure surfaces below, where the entries are awaited.
  reading.catch(() => undefined);
  try {
    for await (const entry of archive) {
      await job.take(entry.header, chunksOf(entry));
      entry.resume();
      // A denied file never waits for I/O, so this yields to other requests.
      await nextTurn();
      if (job.isOver) break;
    }
    if (!job.isOver) await reading;
    return job.report(format);
  } catch (error) {
    archive.destroy();
    if (isFailure(error)) return job.stopped(format, error);
    return job.broken(format, messageOf(error));
  } finally {
    source.destroy();
  }
}

/** Such a caller could store no file, and skipped entries would be decompressed for nothing. */
const isAnonymous = ({ caller }: SwiftRequest): boolean =>
  caller.identity === undefined && caller.grant === undefined;

async function* chunksOf(entry: AsyncIterable<unknown>): AsyncIterable<Buffer> {
  for await (const chunk of entry) if (Buffer.isBuffer(chunk)) yield chunk;
}

/** The headers common to all files, plus those from this file's extended attributes. */
function fileHeaders({ exchange }: SwiftRequest, header: TarHeader): Record<string, string> {
  const own = Object.entries(headersOf(exchange)).filter(
    ([name]) => /^x-delete-(?:at|after)$/.test(name) || name.startsWith('x-object-meta-'),
  );
  const headers: Record<string, string> = Object.fromEntries(own);
  for (const [key, held] of Object.entries(header.pax ?? {})) {
    const value = String(held);
    const [, name] = /^(?:SCHILY|LIBARCHIVE)\.xattr\.user\.(mime_type|meta\..+)$/.exec(key) ?? [];
    if (name === 'mime_type') headers['content-type'] = toHeader(value);
    else if (name !== undefined)
      headers[`x-object-meta-${toHeader(name.slice('meta.'.length)).toLowerCase()}`] =
        toHeader(value);
  }
  return headers;
}

class Extraction {
  private readonly request: SwiftRequest;
  private readonly next: SwiftHandler;
  private readonly services: SwiftServices;
  private readonly base: string;
  private readonly errors: [string, string][] = [];
  private readonly seen = new Set<string>();
  private created = 0;
  private containersCreated = 0;
  private worst = 400;

  constructor(request: SwiftRequest, next: SwiftHandler, services: SwiftServices) {
    this.request = request;
    this.next = next;
    this.services = services;
    const { container, object } = request.path;
    this.base = [container, object]
      .filter((part) => part !== undefined)
      .join('/')
      .replace(/\/+$/, '');
  }

  get isOver(): boolean {
    return this.errors.length >= this.services.swift.extractFailuresMax;
  }

  async take(header: TarHeader, body: AsyncIterable<Buffer>): Promise<void> {
    if (header.type !== 'file' && header.type !== 'contiguous-file') return;
    const path = this.pathOf(header.name);
    const cut = path.indexOf('/');
    // A top-level file has no container to go into.
    if (cut <= 0 || cut === path.length - 1) return;
    const { extractFilesMax } = this.services.swift;
    if (extractFilesMax > 0 && this.created >= extractFilesMax)
      throw refusal('bad-request', `The archive has more than ${extractFilesMax} files. Split it.`);
    const target = {
      account: this.request.path.account,
      container: path.slice(0, cut),
      object: path.slice(cut + 1),
    };
    if (path.includes('\ufffd') || path.includes('\0')) return this.fail(path, 412);
    if ((header.size ?? 0) > this.services.settings.objectBytesMax) return this.fail(path, 413);
    const refused = await this.ensureContainer(target);
    const stored = await this.put(target, header, body);
    if (isSuccess(stored)) {
      this.created += 1;
      return;
    }
    if (refused !== undefined) this.errors.push(refused);
    this.fail(path, stored.status);
    if (stored.status === 401) throw refusal('unauthorized');
  }

  private pathOf(name: string): string {
    const path = name.replace(/^\.\//, '').replace(/^\/+/, '');
    return this.base === '' ? path : `${this.base}/${path}`;
  }

  private fail(path: string, status: number): void {
    if (status >= 500) this.worst = 502;
    this.errors.push([encodePercent(path.slice(0, shownPathMax)), statusLine(status)]);
  }

  private async put(
    path: SwiftPath,
    header: TarHeader,
    body: AsyncIterable<Buffer>,
  ): Promise<Reply> {
    const { size = 0 } = header;
    const headers = fileHeaders(this.request, header);
    const ticket = ticketOf(this.request);
    await ticket.next();
    const sub = { method: 'PUT', path, headers, body: ticket.paced(body), length: size };
    return await renderingFailures(() => this.next(subRequest(this.request, sub)));
  }

  /** Creates the container if needed. Returns the error to report if that fails. */
  private async ensureContainer({
    account,
    container,
  }: SwiftPath): Promise<[string, string] | undefined> {
    if (container === undefined || this.seen.has(container)) return undefined;
    this.seen.add(container);
    const send = (method: string) =>
      renderingFailures(() =>
        this.next(subRequest(this.request, { method, path: { account, container } })),
      );
    const existing = await send('HEAD');
    if (isSuccess(existing)) return undefined;
    const created = existing.status === 404 ? await send('PUT') : existing;
    if (created.status === 401) throw refusal('unauthorized');
    const shown = encodePercent(`/v1/${account}/${container}`);
    if (!isSuccess(created)) return [shown, statusLine(created.status)];
    this.containersCreated += 1;
    const { extractContainersMax: max } = this.services.swift;
    if (this.containersCreated > max)
      throw refusal('bad-request', `More than ${max} containers to create from tar.`);
    return undefined;
  }

  report(format: ReportFormat): Reply {
    if (this.errors.length > 0) return this.render(format, this.worst, '');
    if (this.created > 0) return this.render(format, 201, '');
    return this.render(format, 400, 'Invalid Tar File: No Valid Files');
  }

  stopped(format: ReportFormat, error: Error): Reply {
    const reply = renderFailure(error);
    if (reply.status === 500) throw error;
    return this.render(format, reply.status, typeof reply.body === 'string' ? reply.body : '');
  }

  broken(format: ReportFormat, reason: string): Reply {
    return this.render(format, 400, `Invalid Tar File: ${reason}`);
  }

  private render(format: ReportFormat, status: number, body: string): Reply {
    const fields = {
      'Response Status': statusLine(status),
      'Response Body': body,
      'Number Files Created': this.created,
    };
    const text = renderReport(format, fields, this.errors, 'extract');
    return { status: 200, headers: { 'Content-Type': format }, body: text };
  }
}
