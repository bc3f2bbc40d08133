/** The `?version-id=` parameter, and the version headers of responses. */

import { isFailure } from '#common';
import { type Container, hasImport, type ObjectInfo, versioningOf } from '#objects';
import { htmlHeaders, page, RenderedFailure, refusal } from '../refusal.ts';
import type { ObjectRequest } from '../swift-request.ts';
import { locationOf } from './object-path.ts';
import type { HeaderMap } from './send-object.ts';

export const deleteMarkerType = 'application/x-deleted;swift_versions_deleted=1';

export const isVersionId = (id: string, container: Container): boolean =>
  (hasImport(container) ? /^[!-~]{1,1024}$/ : /^(?:null|[0-9a-f]{32})$/).test(id);

/** The version that the request names; undefined for the current version. */
export function readVersionId({ query }: ObjectRequest, container: Container): string | undefined {
  const id = query.get('version-id');
  if (id === undefined) return undefined;
  if (versioningOf(container) === 'off' && id !== 'null')
    throw refusal(
      'bad-request',
      'version-aware operations require that the container is versioned',
      htmlHeaders,
    );
  if (!isVersionId(id, container))
    throw refusal('bad-request', 'Invalid version parameter', htmlHeaders);
  return id;
}

/** Metadata belongs to the current version alone. */
export function refuseVersion({ query, exchange }: ObjectRequest): void {
  if (query.has('version-id'))
    throw refusal(
      'bad-request',
      `${exchange.method} to a specific version is not allowed`,
      htmlHeaders,
    );
}

export function writeVersion(
  headers: HeaderMap,
  { path, query }: ObjectRequest,
  container: Container,
  { versionId = 'null' }: ObjectInfo,
): void {
  if (versioningOf(container) === 'off' && !query.has('version-id')) return;
  headers['X-Object-Version-Id'] = versionId;
  // The expiry applies to the current object, not to a named version.
  if (versionId !== 'null' && query.has('version-id')) delete headers['X-Delete-At'];
  if (versionId === 'null' || query.has('version-id')) return;
  headers['Content-Location'] ??= `${locationOf(path)}?version-id=${versionId}`;
}

/** Reports a delete marker as not found, with headers that identify it. */
export function asDeleteMarker(error: unknown, versionId: string | undefined): unknown {
  if (!isFailure(error) || error.code !== 'delete-marker' || versionId === undefined) return error;
  const headers = { 'X-Object-Version-Id': versionId, 'Content-Type': deleteMarkerType };
  return new RenderedFailure(error, page(404, headers));
}
