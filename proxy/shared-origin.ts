/**
 * Users' pages at an address that they share with other users, or with the cloud's own APIs. Each
 * runs in an opaque origin, so it has no cookies or storage that another could read.
 */
import type { Fields } from '#objects';
import type { Reply } from './exchange.ts';
import { policyField } from './s3/access/bucket-rights.ts';

/** All that an ordinary page does, except `allow-same-origin`. */
const sandbox =
  'sandbox allow-scripts allow-forms allow-modals allow-downloads allow-popups allow-popups-to-escape-sandbox allow-pointer-lock allow-presentation';

/** Types that no browser runs as a page. Their built-in viewers can fail in a sandbox. */
const passive =
  /^(?![^;]*xml)(?:(?:image|audio|video|font)\/[\w.+-]+|text\/plain|\w+\/octet-stream|application\/(?:pdf|json))\s*(?:;[^,]*)?$/i;

export function sandboxed<R extends Reply>(reply: R): R {
  const type = reply.headers['Content-Type'] ?? reply.headers['content-type'];
  if (type === undefined ? reply.body === undefined : passive.test(String(type))) return reply;
  return withHeaders(reply, { 'Content-Security-Policy': sandbox });
}

/**
 * A response of a website, whose container has the fields `system`. To its sandboxed pages, the
 * site's own modules, fonts and data are of another origin, so they need CORS. No request shows
 * which page sent it, so a site that only some addresses may read gets none.
 */
export function asSharedSite<R extends Reply>(reply: R, system: Fields | undefined): R {
  const isForAll = !/aws:SourceIp/i.test(system?.[policyField] ?? '');
  return sandboxed(isForAll ? withHeaders(reply, { 'Access-Control-Allow-Origin': '*' }) : reply);
}

/** For scripts that add headers to their reads, as jQuery does. */
export const sitePreflight = {
  status: 204,
  headers: {
    'Access-Control-Allow-Origin': '*',
    'Access-Control-Allow-Methods': 'GET, HEAD',
    'Access-Control-Allow-Headers': '*',
  },
};

const withHeaders = <R extends Reply>(reply: R, headers: Record<string, string>): R => ({
  ...reply,
  headers: { ...reply.headers, ...headers },
});
