/** Deletes a static large object with its segments. A segment whose ETag has changed is kept. */

import { isFailure, Pacer } from '#common';
import {
  checkConditions,
  type ManifestSegment,
  type ObjectInfo,
  publicEtag,
  readSegments,
  type WriteConditions,
} from '#objects';
import type { Reply } from '../../exchange.ts';
import { parseEtags, parseSeconds } from '../../s3/request/conditions.ts';
import { openContainer } from '../containers/open-container.ts';
import { Authorizer, preauthorize } from '../dispatch/authorizer.ts';
import { refusal, renderFailure, statusLine, statusOf } from '../refusal.ts';
import { subRequest } from '../sub-request.ts';
import {
  headerOf,
  type ObjectRequest,
  type SwiftHandler,
  type SwiftServices,
  ticketOf,
} from '../swift-request.ts';
import { encodePercent, isTrue } from '../text.ts';
import { DeleteTally, deleteAll, inFlightMax, splitPath, type Target } from './bulk-delete.ts';
import { queueExpiry } from './expirer.ts';

const segmentsBufferedMax = 10_000;
/** A symlink's own ETag. The manifest has the ETag of the symlink's target. */
const etagOfNothing = 'd41d8cd98f00b204e9800998ecf8427e';

const etagsOf = ({ hash = '' }: ManifestSegment): readonly string[] => [hash, etagOfNothing];

interface Manifest {
  readonly info: ObjectInfo;
  readonly etag: string;
  readonly segments: readonly ManifestSegment[];
}

interface Deletion {
  readonly request: ObjectRequest;
  readonly services: SwiftServices;
  readonly tally: DeleteTally;
  readonly segments: Target[];
  /** In depth-first order: each manifest follows the manifests that it refers to. */
  readonly manifests: Target[];
}

/**
 * `DELETE …?multipart-manifest=delete`: all segments, also those of nested manifests, then the
 * manifest.
 */
export async function deleteLarge(
  request: ObjectRequest,
  next: SwiftHandler,
  services: SwiftServices,
): Promise<Reply> {
  if (isTrue(request.query.get('async'))) return await deleteLater(request, next, services);
  const tally = new DeleteTally();
  const { container, object } = request.path;
  const deletion: Deletion = { request, services, tally, segments: [], manifests: [] };
  try {
    await collect(deletion, `${container}/${object}`);
    await deleteAll(request, next, deletion.segments, tally);
    // After a server error the manifests stay, since a retry finds the segments only through them.
    for (const manifest of deletion.manifests)
      if (!tally.hasServerError) await deleteAll(request, next, [manifest], tally);
    return tally.report(request);
  } catch (error) {
    return tally.stopped(request, error);
  }
}

/** `async=yes`: marks the segments as expired, and frees them in the background. */
async function deleteLater(
  request: ObjectRequest,
  next: SwiftHandler,
  services: SwiftServices,
): Promise<Reply> {
  const { container, object, account } = request.path;
  const version = request.query.get('version-id');
  const manifest = await manifestOf(request, services, `${container}/${object}`, version);
  checkConditions(conditionsOf(request), manifest.info);
  const segments = manifest.segments.filter(({ name }) => name !== undefined);
  const paths = segments.map((segment) => ({
    ...splitPath(account, segment.name ?? ''),
    ifMatch: etagsOf(segment),
  }));
  const names = [...new Set(paths.map((path) => path.container ?? ''))];
  if (names.length > 1)
    throw refusal(
      'bad-request',
      `All segments must be in one container. Found segments in ${names.map((name) => `"${encodePercent(name)}"`).join(', ')}`,
    );
  if (segments.some((segment) => segment.sub_slo === true))
    throw refusal('bad-request', 'No segments may be large objects.');
  const [name] = names;
  if (name !== undefined) {
    const holder = await openContainer(request, services, account, name);
    const pacer = new Pacer(services.clock);
    for (const { object = '' } of paths) {
      await pacer.pause();
      const path = { account, container: name, object };
      new Authorizer(subRequest(request, { method: 'DELETE', path })).authorize(holder);
    }
    // A stored expiry of 0 means none.
    const nowS = Math.max(1, Math.floor(services.clock.earliestUs() / 1_000_000));
    for (let at = 0; at < paths.length; at += inFlightMax)
      await Promise.all(
        paths.slice(at, at + inFlightMax).map((path) =>
          ticketOf(request).part(async () => {
            const { object = '', ifMatch } = path;
            const ref = { container: holder, name: object };
            await queueExpiry(services, { account, container: name, object }, nowS, {
              frees: true,
            });
            await services.objects.objects
              .update(
                ref,
                (present) => {
                  checkConditions({ ifMatch }, present);
                  return { ...present, deleteAtS: nowS };
                },
                { frees: true },
              )
              .catch((error: unknown) => {
                const isReplaced = isFailure(error) && error.code === 'condition-failed';
                if (!isReplaced && !isFailure(error, 'missing')) throw error;
              });
          }),
        ),
      );
  }
  const sub = { path: request.path, ...ofVersion(version), internal: { ifMatch: [manifest.etag] } };
  return await next(subRequest(request, { method: 'DELETE', ...sub }));
}

/** Swift has no conditions here. They let a client spare an object that has been replaced. */
function conditionsOf({ exchange }: ObjectRequest): WriteConditions {
  const ifMatch = parseEtags(headerOf(exchange, 'if-match'));
  const ifUnmodifiedSinceS = parseSeconds(headerOf(exchange, 'if-unmodified-since'));
  return {
    ...(ifMatch && { ifMatch }),
    ...(ifUnmodifiedSinceS !== undefined && { ifUnmodifiedSinceS }),
  };
}

function ofVersion(version: string | undefined): Pick<Target, 'query'> {
  return version === undefined ? {} : { query: new Map([['version-id', version]]) };
}

/** `nested`: the entry by which another manifest refers to this manifest. */
async function collect(deletion: Deletion, path: string, nested?: ManifestSegment): Promise<void> {
  const { request, services, segments, manifests, tally } = deletion;
  if (segments.length + manifests.length > segmentsBufferedMax)
    throw refusal('bad-request', 'Too many buffered slo segments to delete.');
  const version = nested === undefined ? request.query.get('version-id') : undefined;
  let manifest: Manifest;
  try {
    manifest = await manifestOf(request, services, path, version);
    if (nested === undefined) checkConditions(conditionsOf(request), manifest.info);
  } catch (error) {
    if (isFailure(error, 'missing')) tally.count(false);
    else tally.fail(encodePercent(`/${path}`), statusOf(error), problemOf(error));
    return;
  }
  if (nested !== undefined && nested.hash !== manifest.etag) return tally.count(false);
  for (const segment of manifest.segments) {
    if (segment.name === undefined) continue;
    const name = segment.name.replace(/^\/+/, '');
    if (segment.sub_slo === true) await collect(deletion, name, segment);
    else segments.push({ name: encodePercent(`/${name}`), path: name, ifMatch: etagsOf(segment) });
  }
  const ifMatch = [manifest.etag];
  manifests.push({ name: encodePercent(`/${path}`), path, ifMatch, ...ofVersion(version) });
}

function problemOf(error: unknown): string {
  const { status, body } = renderFailure(error);
  return status === 400 && typeof body === 'string' ? body : statusLine(status);
}

async function manifestOf(
  request: ObjectRequest,
  services: SwiftServices,
  path: string,
  versionId?: string,
): Promise<Manifest> {
  const { account } = request.path;
  const cut = path.indexOf('/');
  const address = { account, container: path.slice(0, cut), object: path.slice(cut + 1) };
  const deletion = subRequest(request, {
    method: 'DELETE',
    path: address,
    ...ofVersion(versionId),
  });
  const ref = { container: await preauthorize(deletion, services), name: address.object };
  const stored = await services.objects.objects.get(
    ref,
    versionId === undefined ? undefined : { versionId },
  );
  const { info } = stored;
  const etag = publicEtag(info);
  if (info.kind === 'multipart') return { info, etag, segments: [] };
  if (info.kind !== 'slo') throw refusal('bad-request', 'Not an SLO manifest');
  return { info, etag, segments: await readSegments(stored) };
}
