/** The responses of the dashboard's port: the page, the manual, JSON and errors. */
import type { IncomingMessage, ServerResponse } from 'node:http';
import { Failure, isFailure } from '#common';
import type { Bundle } from './bundle.ts';
import { contentsPath, manualPath, readManual } from './manual/manual.ts';

const policy = [
  "default-src 'none'",
  "script-src 'self'",
  "style-src 'self'",
  // Consoles draw the guest's cursor and images from `data:` URLs.
  "img-src 'self' blob: data:",
  "font-src 'self'",
  // Previews of videos and PDF files; the page sets the type of their blobs.
  'media-src blob:',
  'frame-src blob:',
  "connect-src 'self'",
  "form-action 'none'",
  "base-uri 'none'",
  "frame-ancestors 'none'",
].join('; ');

/** The manual has no script, so its search is a form. */
const manualPolicy = policy.replace("form-action 'none'", "form-action 'self'");
/** An SVG that is opened as a page must not run scripts, or have the dashboard's origin. */
const imagePolicy = "default-src 'none'; frame-ancestors 'none'; sandbox";

export function setSecurityHeaders(response: ServerResponse): void {
  response.setHeader('Content-Security-Policy', policy);
  response.setHeader('X-Content-Type-Options', 'nosniff');
  response.setHeader('Referrer-Policy', 'no-referrer');
  response.setHeader('Cross-Origin-Opener-Policy', 'same-origin');
}

export async function sendPage(
  request: IncomingMessage,
  response: ServerResponse,
  { assets, page, head }: Bundle,
): Promise<void> {
  const path = (request.url ?? '/').split('?', 1)[0] ?? '/';
  if ([path, `${path}/`].includes(manualPath))
    return void response.writeHead(302, { Location: contentsPath }).end();
  if (path.startsWith(manualPath)) {
    const { type, body } = await readManual(new URL(request.url ?? '', 'http://dashboard'), head);
    response.writeHead(200, {
      'Content-Type': type,
      'Cache-Control': 'no-cache',
      'Content-Security-Policy': type.startsWith('image/') ? imagePolicy : manualPolicy,
    });
    return void response.end(body);
  }
  const asset = assets.get(path);
  if (asset !== undefined) {
    const zips = /\bgzip\b/.test(String(request.headers['accept-encoding'] ?? ''));
    response.writeHead(200, {
      'Content-Type': asset.type,
      'Cache-Control': 'public, max-age=31536000, immutable',
      Vary: 'Accept-Encoding',
      ...(zips ? { 'Content-Encoding': 'gzip' } : {}),
    });
    return void response.end(zips ? asset.gzipped : asset.body);
  }
  if (path.startsWith('/assets/'))
    throw new Failure(
      'missing',
      'no-such-file',
      'This dashboard asset does not exist. Reload the page',
    );
  response.writeHead(200, {
    'Content-Type': 'text/html; charset=utf-8',
    'Cache-Control': 'no-store',
  });
  response.end(page);
}

export function send(response: ServerResponse, status: number, body: unknown): void {
  response.writeHead(status, {
    'Content-Type': 'application/json',
    'Cache-Control': 'no-store',
  });
  response.end(JSON.stringify(body));
}

const statusOf: Readonly<Record<string, number>> = {
  'foreign-request': 403,
  'method-not-allowed': 405,
  'body-too-large': 413,
};
const statusOfKind: Readonly<Record<string, number>> = {
  invalid: 400,
  denied: 401,
  missing: 404,
  busy: 503,
};

export function refuse(response: ServerResponse, error: unknown): void {
  if (response.headersSent) return void response.destroy();
  const known = isFailure(error) && error.kind !== 'bug';
  const code = known ? error.code : 'bug';
  const message = known
    ? error.message
    : 'Internal error in the dashboard server. Ask the operator to check log/pileus.log.';
  const status = known ? (statusOf[code] ?? statusOfKind[error.kind] ?? 500) : 500;
  send(response, status, { error: { code, message } });
}
