/** CORS: preflight responses, and the headers of other responses. */
import { isFailure } from '#common';
import type { Exchange } from '../../exchange.ts';
import { documentOf } from '../config/bucket-document.ts';
import {
  type CorsRule,
  corsDocument,
  corsHeaders,
  exposedHeaders,
  findCorsRule,
} from '../config/cors.ts';
import type { DispatchServices } from '../context.ts';
import type { S3Reply } from '../request/request.ts';
import type { RequestHead } from '../request/request-head.ts';
import { emptyReply } from './reply.ts';
import { S3Failure } from './s3-failure.ts';

interface Addressed {
  readonly bucket?: string;
  readonly isSite?: true;
}

/** `OPTIONS` is unsigned, and reveals only the CORS rules. */
export async function preflight(
  { headers }: RequestHead,
  addressed: Addressed,
  services: DispatchServices,
): Promise<S3Reply> {
  const origin = headers.get('origin');
  const method = headers.get('access-control-request-method');
  if (origin === undefined)
    throw new S3Failure('BadRequest', {
      message: 'Insufficient information. Origin request header needed.',
    });
  if (method === undefined)
    throw new S3Failure('BadRequest', {
      message: 'Invalid Access-Control-Request-Method: null',
    });
  const requested = headers.get('access-control-request-headers') ?? '';
  const names = requested.split(',').map((name) => name.trim().toLowerCase());
  const question = { origin, method, headers: names.filter((name) => name !== '') };
  const rules = await rulesFor(origin, addressed, services);
  const rule = rules === undefined ? undefined : findCorsRule(rules, question);
  if (rule === undefined)
    throw new S3Failure('AccessForbidden', {
      message:
        rules === undefined
          ? 'CORSResponse: CORS is not enabled for this bucket.'
          : "CORSResponse: This CORS request is not allowed. This is usually because the evalution of Origin, request method / Access-Control-Request-Method or Access-Control-Request-Headers are not whitelisted by the resource's CORS spec.",
      details: { Method: method, ResourceType: 'BUCKET' },
    });
  return emptyReply(200, corsHeaders(rule, question));
}

export async function crossOrigin(
  exchange: Exchange,
  addressed: Addressed,
  services: DispatchServices,
): Promise<Record<string, string>> {
  const { origin } = exchange.headers;
  if (origin === undefined || exchange.method === 'OPTIONS') return {};
  const rules = await rulesFor(origin, addressed, services);
  if (rules === undefined) return {};
  // This header overrides the method, as in a preflight request.
  const requested = exchange.headers['access-control-request-method'];
  const question = { origin, method: requested ?? exchange.method, headers: [] };
  const rule = findCorsRule(rules, question);
  return rule === undefined ? {} : corsHeaders(rule, question);
}

/** A website has only the rules of its owner. */
async function rulesFor(origin: string, { bucket, isSite }: Addressed, services: DispatchServices) {
  const own = bucket === undefined ? undefined : await rulesOf(bucket, services);
  return own ?? (isSite ? undefined : defaultRules(origin, services));
}

/** Browsers take `*` for a name in the response to a request with credentials. */
const exposed = [...exposedHeaders, '*'];

/** What `s3.corsOrigins` allows. It names the origin, since pages may send credentials. */
function defaultRules(origin: string, { settings }: DispatchServices): CorsRule[] | undefined {
  if (settings.corsOrigins.length === 0) return undefined;
  const methods = ['GET', 'HEAD', 'PUT', 'POST', 'DELETE'];
  const rule = { id: undefined, methods, headers: ['*'], exposed, maxAgeS: undefined };
  const allowed = { ...rule, origins: settings.corsOrigins };
  const isAllowed = findCorsRule([allowed], { origin, method: 'GET', headers: [] }) !== undefined;
  return isAllowed ? [{ ...rule, origins: [origin] }] : [];
}

async function rulesOf(
  bucket: string,
  services: DispatchServices,
): Promise<readonly CorsRule[] | undefined> {
  try {
    const container = await services.objects.containers.resolve(bucket, undefined);
    return documentOf(corsDocument, container);
  } catch (error) {
    if (isFailure(error)) return undefined;
    throw error;
  }
}
