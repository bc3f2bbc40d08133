/** ListObjectsV2, which pages by continuation token. */

import type { Operation } from '../../context.ts';
import type { Listed } from '../../dispatch/targets.ts';
import { withMetadata } from '../../minio/listed-metadata.ts';
import { ownerElementsOf } from '../../reply/owner-element.ts';
import { xmlReply } from '../../reply/reply.ts';
import { decodeToken, encodeToken, type ListPosition } from '../../request/continuation-token.ts';
import { pageLimit } from '../../request/numbers.ts';
import { element, optionalElement } from '../../xml/write.ts';
import {
  fetchListPage,
  nameEncoder,
  positionAfter,
  positionOf,
  refuseUnordered,
  renderPage,
} from './list-entries.ts';

export const listObjectsV2: Operation<Listed> = async (request, services, listed) => {
  const { query } = request;
  const { container } = listed;
  const prefix = query.get('prefix') ?? '';
  const delimiter = query.get('delimiter') ?? '';
  const limit = pageLimit(query, 'max-keys');
  const encode = nameEncoder(query);
  refuseUnordered(query, delimiter);
  const start = startPosition(query, prefix, delimiter);
  const found = await fetchListPage(services, container, { prefix, delimiter, limit, start });
  const { page, metadata } = await withMetadata(request, services, { ...listed, page: found });
  const owner =
    query.get('fetch-owner') === 'true'
      ? await ownerElementsOf(page.entries, container.account, services)
      : () => '';
  const last = page.entries.at(-1);
  const next = page.more && last !== undefined ? encodeToken(positionAfter(last)) : undefined;
  const startAfter = query.get('start-after');
  const elements =
    element('Name', request.bucket) +
    element('Prefix', encode(prefix)) +
    optionalElement('StartAfter', startAfter === undefined ? undefined : encode(startAfter)) +
    optionalElement('ContinuationToken', query.get('continuation-token')) +
    optionalElement('NextContinuationToken', next) +
    element('KeyCount', page.entries.length) +
    element('MaxKeys', limit) +
    (delimiter === '' ? '' : element('Delimiter', encode(delimiter))) +
    (query.has('encoding-type') ? element('EncodingType', 'url') : '') +
    element('IsTruncated', page.more);
  const style = { clock: services.clock, encode, owner, metadata };
  return xmlReply(200, await renderPage(elements, page.entries, style));
};

/** A continuation token takes precedence over `start-after`. */
function startPosition(
  query: ReadonlyMap<string, string>,
  prefix: string,
  delimiter: string,
): ListPosition | undefined {
  const token = query.get('continuation-token');
  if (token !== undefined && token !== '') return decodeToken(token);
  const after = query.get('start-after');
  return after === undefined || after === '' ? undefined : positionOf(after, prefix, delimiter);
}
