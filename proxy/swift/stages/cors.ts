/** CORS, configured by container metadata and by settings. */
import { isFailure } from '#common';
import type { Reply, ReplyHeaders } from '../../exchange.ts';
import { allowedMethods } from '../allowed-methods.ts';
import { page, renderingFailures } from '../refusal.ts';
import {
  headerOf,
  type SwiftRequest,
  type SwiftServices,
  type SwiftStage,
} from '../swift-request.ts';
import { fromHeader, splitList, toHeader } from '../text.ts';

const exposedAlways = [
  'cache-control',
  'content-language',
  'content-type',
  'expires',
  'last-modified',
  'pragma',
  'etag',
  'x-timestamp',
  'x-trans-id',
  'x-openstack-request-id',
];

interface Rules {
  readonly origin: string;
  readonly exposed: string;
  readonly maxAge: string | undefined;
}

export function createCors(services: SwiftServices): SwiftStage {
  const { corsAllowOrigin, corsExposeHeaders, corsStrict } = services.swift;
  const isAllowed = ({ origin }: Rules, requestOrigin: string) => {
    const allowed = [...corsAllowOrigin, ...origin.split(/\s+/)];
    return allowed.includes('*') || allowed.includes(requestOrigin);
  };
  const grant = ({ origin }: Rules, requestOrigin: string): ReplyHeaders =>
    origin.trim() === '*'
      ? { 'Access-Control-Allow-Origin': '*' }
      : { 'Access-Control-Allow-Origin': requestOrigin, Vary: 'Origin' };

  const preflight = async (request: SwiftRequest, requestOrigin: string): Promise<Reply> => {
    const rules = await rulesOf(request, services);
    const allow = allowedMethods(request, services);
    const method = headerOf(request.exchange, 'access-control-request-method');
    if (rules === undefined) return { status: 200, headers: { Allow: allow }, body: '' };
    const known = method !== undefined && allow.split(', ').includes(method);
    if (!isAllowed(rules, requestOrigin) || !known) return page(401, { Allow: allow });
    const requestedHeaders = splitList(
      headerOf(request.exchange, 'access-control-request-headers') ?? '',
    );
    const headers: Record<string, string | number> = {
      Allow: allow,
      ...grant(rules, requestOrigin),
      'Access-Control-Allow-Methods': allow,
      ...(rules.maxAge === undefined ? {} : { 'Access-Control-Max-Age': toHeader(rules.maxAge) }),
    };
    if (requestedHeaders.length > 0) {
      headers['Access-Control-Allow-Headers'] = requestedHeaders.join(', ');
      const vary = 'Access-Control-Request-Headers';
      headers.Vary = headers.Vary === undefined ? vary : `${headers.Vary}, ${vary}`;
    }
    return { status: 200, headers, body: '' };
  };

  const withCorsHeaders = (reply: Reply, rules: Rules, requestOrigin: string): Reply => {
    if (corsStrict && !isAllowed(rules, requestOrigin)) return reply;
    const granted = grant(rules, requestOrigin);
    const metadata = Object.keys(reply.headers).filter((name) =>
      /^x-(?:container|object)-meta/i.test(name),
    );
    const exposed = [...exposedAlways, ...corsExposeHeaders, ...splitList(rules.exposed)];
    const names = new Set([...exposed, ...metadata].map((name) => name.toLowerCase()));
    const vary = [reply.headers.Vary, granted.Vary].filter((each) => each !== undefined).join(', ');
    const headers = {
      'Access-Control-Expose-Headers': toHeader([...names].join(', ')),
      ...reply.headers,
      ...granted,
      ...(vary === '' ? {} : { Vary: vary }),
    };
    return { ...reply, headers };
  };

  const serve = async (
    request: SwiftRequest,
    answer: () => Promise<Reply>,
    requestOrigin: string,
  ): Promise<Reply> => {
    if (request.exchange.method === 'OPTIONS') return await preflight(request, requestOrigin);
    const reply = await renderingFailures(answer);
    const rules = await rulesOf(request, services);
    return rules === undefined ? reply : withCorsHeaders(reply, rules, requestOrigin);
  };
  return (request, next) => {
    const origin = headerOf(request.exchange, 'origin');
    if (origin === undefined) return next(request);
    return serve(request, () => next(request), fromHeader(origin) ?? origin);
  };
}

/** The container's rules; undefined for a path without a container. */
async function rulesOf(
  { path }: SwiftRequest,
  { objects }: SwiftServices,
): Promise<Rules | undefined> {
  if (path.container === undefined) return undefined;
  try {
    const { metadata } = await objects.containers.open(path.account, path.container);
    return {
      origin: metadata['access-control-allow-origin'] ?? '',
      exposed: metadata['access-control-expose-headers'] ?? '',
      maxAge: metadata['access-control-max-age'],
    };
  } catch (error) {
    if (isFailure(error, 'missing')) return { origin: '', exposed: '', maxAge: undefined };
    throw error;
  }
}
