/** Quotes object ETags (RFC 9110 §8.8.3), which some caches require. */

import type { Fields } from '#objects';
import type { Exchange, Reply } from '../../exchange.ts';
import { openContainer } from '../containers/open-container.ts';
import { toFields } from '../metadata.ts';
import {
  headerOf,
  isObjectRequest,
  type ObjectRequest,
  type SwiftHandler,
  type SwiftServices,
  type SwiftStage,
} from '../swift-request.ts';
import { isTrue } from '../text.ts';

/**
 * `True` or `False`. A container inherits the value from its account, and the account from the
 * settings.
 */
const quotedField = 'rfc-compliant-etags';

export function createEtagQuoter(services: SwiftServices): SwiftStage {
  return (request, next) =>
    isObjectRequest(request) ? quoted(request, next, services) : next(request);
}

async function quoted(
  request: ObjectRequest,
  next: SwiftHandler,
  services: SwiftServices,
): Promise<Reply> {
  const reply = await next(request);
  const { Etag: etag } = reply.headers;
  if (typeof etag !== 'string' || /^(?:"|W\/").*"$/.test(etag)) return reply;
  if (!(await wantsQuotes(request, services))) return reply;
  return { ...reply, headers: { ...reply.headers, Etag: `"${etag}"` } };
}

async function wantsQuotes(request: ObjectRequest, services: SwiftServices): Promise<boolean> {
  const { path } = request;
  const { objects, swift } = services;
  const container = await openContainer(request, services, path.account, path.container);
  const own = container.system[quotedField];
  if (own !== undefined) return isTrue(own);
  const { system } = await objects.accounts.peek(path.account);
  const general = system[quotedField];
  return general === undefined ? swift.etagsQuoted : isTrue(general);
}

type Owner = 'Account' | 'Container';

export function applyQuoting(exchange: Exchange, owner: Owner, present: Fields): Fields {
  const name = `${owner.toLowerCase()}-rfc-compliant-etags`;
  const removed = Boolean(headerOf(exchange, `x-remove-${name}`));
  const value = headerOf(exchange, `x-${name}`);
  if (value === undefined && !removed) return present;
  const next = new Map(Object.entries(present));
  if (value && !removed) next.set(quotedField, isTrue(value) ? 'True' : 'False');
  else next.delete(quotedField);
  return toFields(next);
}

export function writeQuoting(
  headers: Record<string, string | number>,
  owner: Owner,
  system: Fields,
): void {
  const value = system[quotedField];
  if (value !== undefined) headers[`X-${owner}-Rfc-Compliant-Etags`] = value;
}
