/**
 * Objects below `/s3` and `/object-store` share their origin with the cloud's own APIs, so a
 * browser runs them in an opaque origin. Websites are served elsewhere (`sites/`).
 */
import type { Reply } from './exchange.ts';

/** All that an ordinary page does, except `allow-same-origin`. */
const sandbox =
  'sandbox allow-scripts allow-forms allow-modals allow-downloads allow-popups allow-popups-to-escape-sandbox allow-pointer-lock allow-presentation';

/** Types that no browser runs as a page. Their built-in viewers can fail in a sandbox. */
const passive =
  /^(?![^;]*xml)(?:(?:image|audio|video|font)\/[\w.+-]+|text\/plain|\w+\/octet-stream|application\/(?:pdf|json))\s*(?:;[^,]*)?$/i;

export function sandboxed<R extends Reply>(reply: R): R {
  const type = reply.headers['Content-Type'] ?? reply.headers['content-type'];
  if (type === undefined ? reply.body === undefined : passive.test(String(type))) return reply;
  return { ...reply, headers: { ...reply.headers, 'Content-Security-Policy': sandbox } };
}
