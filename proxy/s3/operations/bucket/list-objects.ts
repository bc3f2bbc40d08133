/** ListObjects (V1), which pages by marker. */
import type { Operation } from '../../context.ts';
import { ownerElementsOf } from '../../reply/owner-element.ts';
import { xmlReply } from '../../reply/reply.ts';
import { pageLimit } from '../../request/numbers.ts';
import { element } from '../../xml/write.ts';
import {
  fetchListPage,
  nameEncoder,
  plainOrEncoded,
  positionOf,
  refuseUnordered,
  renderPage,
} from './list-entries.ts';

export const listObjects: Operation = async (request, services, container) => {
  const { query } = request;
  const prefix = query.get('prefix') ?? '';
  const delimiter = query.get('delimiter') ?? '';
  const marker = query.get('marker') ?? '';
  const limit = pageLimit(query, 'max-keys');
  const encode = nameEncoder(query);
  refuseUnordered(query, delimiter);
  const start = marker === '' ? undefined : positionOf(marker, prefix, delimiter);
  const page = await fetchListPage(services, container, { prefix, delimiter, limit, start });
  const owner = await ownerElementsOf(page.entries, container.account, services);
  const last = page.entries.at(-1);
  const next = page.more && delimiter !== '' ? (last?.prefix ?? last?.name) : undefined;
  const elements =
    element('Name', request.bucket) +
    element('Prefix', plainOrEncoded(prefix, encode)) +
    element('Marker', encode(marker)) +
    (next === undefined ? '' : element('NextMarker', encode(next))) +
    element('MaxKeys', limit) +
    (delimiter === '' ? '' : element('Delimiter', encode(delimiter))) +
    (query.has('encoding-type') ? element('EncodingType', 'url') : '') +
    element('IsTruncated', page.more);
  const { clock } = services;
  return xmlReply(200, await renderPage(elements, page.entries, { clock, encode, owner }));
};
