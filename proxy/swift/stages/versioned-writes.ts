/**
 * Legacy versioning: an object is copied to an archive container before it is overwritten. With
 * `X-Versions-Location` a DELETE restores the previous version; with `X-History-Location` it
 * archives the object and adds a delete marker.
 */

import { Buffer } from 'node:buffer';
import { isFailure } from '#common';
import type { Container, ObjectRef, ObjectSummary } from '#objects';
import type { Reply } from '../../exchange.ts';
import { openContainer } from '../containers/open-container.ts';
import { versionsLocation } from '../containers/versions-location.ts';
import { Authorizer } from '../dispatch/authorizer.ts';
import { stripQuotes } from '../objects/conditional.ts';
import { deleteMarkerType } from '../objects/version-id.ts';
import { isSuccess, refusal, renderingFailures } from '../refusal.ts';
import { granted, subRequest } from '../sub-request.ts';
import type { SwiftPath } from '../swift-path.ts';
import {
  headerOf,
  isObjectRequest,
  type ObjectRequest,
  type SwiftHandler,
  type SwiftServices,
  type SwiftStage,
} from '../swift-request.ts';
import { timestamp } from '../text.ts';

const listed = 1_000;
/** The clock's resolution. */
const tickUs = 1_000;

export function createVersionedWrites(services: SwiftServices): SwiftStage {
  const versioned = async (request: ObjectRequest, next: SwiftHandler): Promise<Reply> => {
    const { method } = request.exchange;
    const { account, container: name } = request.path;
    const container = await openContainer(request, services, account, name);
    const location = versionsLocation(container);
    if (location === undefined || request.internal?.restoring === true) return await next(request);
    new Authorizer(request).authorize(container);
    const keeper = new VersionKeeper({ request, next, services, versions: location.container });
    if (method === 'PUT') {
      await keeper.laterThan(await keeper.archive());
      return await next(request);
    }
    await keeper.checkMatch();
    if (location.mode === 'stack') return await keeper.pop();
    const archivedUs = await keeper.archive();
    await keeper.laterThan(archivedUs);
    await keeper.mark(archivedUs > 0);
    return await next(request);
  };
  return (request, next) => {
    const { method } = request.exchange;
    const isWrite = method === 'PUT' || method === 'DELETE';
    return isWrite && isObjectRequest(request) ? versioned(request, next) : next(request);
  };
}

interface KeeperOptions {
  readonly request: ObjectRequest;
  readonly next: SwiftHandler;
  readonly services: SwiftServices;
  readonly versions: string;
}

class VersionKeeper {
  private readonly options: KeeperOptions;
  private readonly prefix: string;

  constructor(options: KeeperOptions) {
    this.options = options;
    const { object } = options.request.path;
    this.prefix = `${Buffer.byteLength(object).toString(16).padStart(3, '0')}${object}/`;
  }

  /** Checked first, so that a rejected deletion archives and restores nothing. */
  async checkMatch(): Promise<void> {
    const { path, internal, exchange } = this.options.request;
    const dueAt = headerOf(exchange, 'x-if-delete-at');
    if (internal?.ifMatch === undefined && dueAt === undefined) return;
    const query = new Map([['symlink', 'get']]);
    const current = await this.send({ method: 'HEAD', path, query });
    if (current.status === 404) return;
    check(current);
    if (dueAt !== undefined && Number(dueAt) !== Number(current.headers['X-Delete-At']))
      throw refusal('precondition-failed', 'X-If-Delete-At and X-Delete-At do not match');
    if (current.headers['X-Object-Manifest'] !== undefined) return;
    if (internal?.ifMatch?.includes(stripQuotes(String(current.headers.Etag))) === false)
      throw refusal('precondition-failed');
  }

  /** Archives the current object, if any, and returns its timestamp in microseconds. */
  async archive(): Promise<number> {
    const { request } = this.options;
    const current = await this.read(request.path);
    if (current.status === 404) return 0;
    check(current);
    const at = String(current.headers['X-Timestamp'] ?? '0');
    await this.copy(
      current,
      request.path,
      this.versionPath(`${this.prefix}${at.padStart(16, '0')}`),
    );
    return Math.round(Number(at) * 1_000_000);
  }

  /**
   * Versions are named by timestamp, so a write in the same millisecond would replace its
   * predecessor. This does not wait for a clock that was set back.
   */
  async laterThan(versionUs: number): Promise<void> {
    const { clock } = this.options.services;
    if (Math.abs(clock.latestUs() - versionUs) < tickUs) await clock.sleep((2 * tickUs) / 1_000);
  }

  /** Adds a delete marker to the history. The next write gets a later timestamp. */
  async mark(hadObject: boolean): Promise<void> {
    const atUs = this.options.services.clock.latestUs();
    const name = `${this.prefix}${timestamp(atUs).padStart(16, '0')}`;
    const headers = { 'content-type': deleteMarkerType };
    const path = this.versionPath(name);
    const reply = await this.send({ method: 'PUT', path, headers });
    const isOverQuota = reply.status === 413;
    if ((mayBeFull(reply) || isOverQuota) && hadObject) {
      const marker = { body: Buffer.alloc(0), contentType: deleteMarkerType, frees: true };
      await this.options.services.objects.objects.put({ ...(await this.refOf(path)), ...marker });
    } else if (!isOverQuota) check(reply);
    await this.laterThan(atUs);
  }

  /** Restores the latest archived version, or deletes the object if there is none. */
  async pop(): Promise<Reply> {
    const { request, next } = this.options;
    for await (const version of this.newestFirst()) {
      if (version.contentType === deleteMarkerType) return await this.popMarker(version);
      if (!(await this.restore(version.name))) continue;
      return await this.send({ method: 'DELETE', path: this.versionPath(version.name) });
    }
    return await next(request);
  }

  /** The latest entry is a delete marker. Undoes that deletion, unless a write followed it. */
  private async popMarker(marker: ObjectSummary): Promise<Reply> {
    const { request, next } = this.options;
    const current = await this.send({ method: 'HEAD', path: request.path });
    if (current.status !== 404) {
      check(current);
      return await next(request);
    }
    for await (const version of this.newestFirst(marker.name)) {
      if (version.contentType === deleteMarkerType) break;
      if (!(await this.restore(version.name))) continue;
      const deleted = await this.send({ method: 'DELETE', path: this.versionPath(version.name) });
      if (deleted.status !== 404) check(deleted);
      break;
    }
    return await this.send({ method: 'DELETE', path: this.versionPath(marker.name) });
  }

  private async restore(name: string): Promise<boolean> {
    const found = await this.read(this.versionPath(name));
    if (found.status === 404) return false;
    check(found);
    await this.copy(found, this.versionPath(name), this.options.request.path);
    return true;
  }

  /**
   * The copy replaces its original, so it needs no quota, and a DELETE must work on full storage.
   * In both cases it shares the original's data.
   */
  private async copy(found: Reply, from: SwiftPath, to: SwiftPath): Promise<void> {
    const { request, services } = this.options;
    const reply = await this.write(to, found);
    const mayLink =
      reply.status === 413 || (mayBeFull(reply) && request.exchange.method === 'DELETE');
    if (
      mayLink &&
      (await services.objects.objects.link(await this.refOf(from), await this.refOf(to)))
    )
      return;
    check(reply);
  }

  private async refOf({ account, container = '', object = '' }: SwiftPath): Promise<ObjectRef> {
    const { containers } = this.options.services.objects;
    return { container: await containers.open(account, container), name: object };
  }

  private async *newestFirst(marker?: string): AsyncIterable<ObjectSummary> {
    const { services } = this.options;
    const container = await this.findVersions();
    if (container === undefined) return;
    let after = marker;
    for (;;) {
      const found = await services.objects.containers.list(container, {
        prefix: this.prefix,
        reverse: true,
        limit: listed,
        ...(after === undefined ? {} : { marker: after }),
      });
      for (const entry of found.entries)
        if (entry.name !== undefined) {
          after = entry.name;
          yield entry;
        }
      if (!found.more) return;
    }
  }

  private async findVersions(): Promise<Container | undefined> {
    const { services, request, versions } = this.options;
    try {
      return await services.objects.containers.open(request.path.account, versions);
    } catch (error) {
      if (isFailure(error, 'missing')) return undefined;
      throw error;
    }
  }

  private versionPath(object: string): SwiftPath {
    const { request, versions } = this.options;
    return { account: request.path.account, container: versions, object };
  }

  /** Reads an object without following symlinks or manifests. */
  private async read(path: SwiftPath): Promise<Reply> {
    const query = new Map([['symlink', 'get']]);
    const reply = await this.send({ method: 'GET', path, query });
    const isManifest =
      reply.headers['X-Static-Large-Object'] !== undefined ||
      reply.headers['X-Object-Manifest'] !== undefined;
    if (!isManifest) return reply;
    const raw = new Map([...query, ['multipart-manifest', 'get'], ['format', 'raw']]);
    const manifest = await this.send({ method: 'GET', path, query: raw });
    const isHollow = Buffer.isBuffer(manifest.body) && manifest.body.equals(Buffer.from('[]'));
    return isHollow
      ? reply
      : {
          ...manifest,
          headers: { ...manifest.headers, 'Content-Type': reply.headers['Content-Type'] ?? '' },
        };
  }

  private async write(path: SwiftPath, found: Reply): Promise<Reply> {
    const headers: Record<string, string> = {};
    for (const [name, value] of Object.entries(found.headers)) {
      const lower = name.toLowerCase();
      if (!notCopied.has(lower)) headers[lower] = String(value);
    }
    const isStatic = found.headers['X-Static-Large-Object'] !== undefined;
    const query = new Map(isStatic && isRaw(found) ? [['multipart-manifest', 'put']] : []);
    const body = found.body ?? Buffer.alloc(0);
    return await this.send({
      method: 'PUT',
      path,
      query,
      headers,
      body: typeof body === 'string' ? Buffer.from(body) : body,
      length: Number(found.headers['Content-Length'] ?? found.headers['content-length'] ?? 0),
    });
  }

  private async send(sub: Parameters<typeof subRequest>[1]): Promise<Reply> {
    const { request, next } = this.options;
    const caller = granted(request.caller, { account: request.path.account });
    const inner = subRequest(request, { ...sub, caller, internal: { restoring: true } });
    return await renderingFailures(() => next(inner));
  }
}

const notCopied = new Set([
  'etag',
  'content-length',
  'x-static-large-object',
  'x-timestamp',
  'last-modified',
  'accept-ranges',
  'x-manifest-etag',
  'content-location',
]);

function isRaw(found: Reply): boolean {
  return Buffer.isBuffer(found.body) && found.body[0] === 0x5b;
}

/** A misconfigured archive container is a client error. Any other failure is a server error. */
function check(reply: Reply): void {
  if (isSuccess(reply)) return;
  if (reply.status >= 400 && reply.status < 500) throw refusal('precondition-failed');
  throw refusal('unavailable');
}

/** Full storage answers 503 while it is freeing space, or if another replica is down. */
function mayBeFull({ status }: Reply): boolean {
  return status === 507 || status === 503;
}
