/** Website endpoints: anonymous GET and HEAD, index documents, redirects and error pages. */

import { isFailure } from '#common';
import { uriEncode } from '#common/http/uri-encode';
import { redirectField } from '#objects';
import { primed } from '../../send-stream.ts';
import type { RoutingRule, Website } from '../config/website.ts';
import type { Operation } from '../context.ts';
import type { Site } from '../dispatch/targets.ts';
import type { S3Reply, S3Request } from '../request/request.ts';
import { element, wrap } from '../xml/write.ts';
import { errorTable, type S3Code } from './error-table.ts';
import { renderedError } from './render-error.ts';
import { S3Failure } from './s3-failure.ts';
import { planReadResponse } from './serve-object.ts';

export const serveWebsite: Operation<Site | undefined> = async (request, _services, bucket) => {
  const { method } = request.head;
  if (method !== 'GET' && method !== 'HEAD')
    return await page(request, new S3Failure('MethodNotAllowed'));
  if (bucket === undefined) return await page(request, new S3Failure('NoSuchBucket'));
  if (bucket.isDisabled) return await page(request, new S3Failure('AccessDenied'));
  const site = bucket.website;
  if (site === undefined) return await page(request, new S3Failure('NoSuchWebsiteConfiguration'));
  if (site.redirectAll !== undefined) {
    const { host, protocol } = site.redirectAll;
    return redirect(
      `${protocol ?? schemeOf(request)}://${host}/${uriEncode(request.key, true)}`,
      301,
    );
  }
  const rule = site.rules.find(
    (each) => each.errorCode === undefined && request.key.startsWith(each.prefix ?? ''),
  );
  if (rule !== undefined) return redirect(targetOf(rule, request), rule.code ?? 301);
  return await servePage(request, bucket, site);
};

async function servePage(request: S3Request, pages: Site, site: Website): Promise<S3Reply> {
  const suffix = site.indexSuffix ?? 'index.html';
  const isFolder = request.key === '' || request.key.endsWith('/');
  const key = isFolder ? request.key + suffix : request.key;
  try {
    return await serveKey({ ...request, key }, pages, 200);
  } catch (error) {
    if (!isFailure(error)) throw error;
    if (!isFolder && (await exists({ ...request, key: `${request.key}/${suffix}` }, pages)))
      return redirect(`${request.prefix}/${uriEncode(request.key, true)}/`, 302);
    return await serveFailure(request, pages, { site, error });
  }
}

async function serveKey(request: S3Request, pages: Site, status: number): Promise<S3Reply> {
  const { container, object } = await pages.open(request.key);
  const target = object.info.system[redirectField];
  if (target !== undefined) return redirect(target.replace(/^(?=\/[^/]|\/$)/, request.prefix), 301);
  const plan = planReadResponse(request, container, object.info);
  if (plan.status === 304) return { status: 304, headers: plan.headers };
  const answered = status === 200 ? plan.status : status;
  const { offset, length } = plan.range;
  if (length === 0 || request.head.method === 'HEAD')
    return { status: answered, headers: plan.headers };
  const body =
    object.inline?.subarray(offset, offset + length) ?? (await primed(object.read(offset, length)));
  return { status: answered, headers: plan.headers, body };
}

async function exists(request: S3Request, pages: Site): Promise<boolean> {
  try {
    await serveKey({ ...request, head: { ...request.head, method: 'HEAD' } }, pages, 200);
    return true;
  } catch (error) {
    if (isFailure(error)) return false;
    throw error;
  }
}

async function serveFailure(
  request: S3Request,
  pages: Site,
  { site, error }: { readonly site: Website; readonly error: unknown },
): Promise<S3Reply> {
  const { status } = renderedError(error);
  const rule = site.rules.find(
    (each) => each.errorCode === status && request.key.startsWith(each.prefix ?? ''),
  );
  if (rule !== undefined) return redirect(targetOf(rule, request), rule.code ?? 301);
  if (site.errorKey === undefined || status < 400 || status >= 500)
    return await page(request, error);
  const headers = new Map([['host', request.head.headers.get('host') ?? '']]);
  try {
    return await serveKey(
      { ...request, key: site.errorKey, head: { ...request.head, headers } },
      pages,
      status,
    );
  } catch (second) {
    if (!isFailure(second)) throw second;
    return await page(request, error);
  }
}

function schemeOf({ secure }: S3Request): string {
  return secure ? 'https' : 'http';
}

function targetOf(rule: RoutingRule, request: S3Request): string {
  const { key } = request;
  const host = rule.host ?? (request.head.headers.get('host') ?? '') + request.prefix;
  const rest = key.slice((rule.prefix ?? '').length);
  const to =
    rule.replaceKey ?? (rule.replacePrefix === undefined ? key : rule.replacePrefix + rest);
  return `${rule.protocol ?? schemeOf(request)}://${host}/${uriEncode(to, true)}`;
}

function redirect(location: string, status: number): S3Reply {
  return { status, headers: { location } };
}

async function page(request: S3Request, error: unknown): Promise<S3Reply> {
  const { code, status, message } = renderedError(error);
  const headers = { 'content-type': 'text/html; charset=utf-8' };
  if (request.head.method === 'HEAD') return { status, headers };
  const title = `${status} ${titleOf(code)}`;
  const lines = [`Code: ${code}`, `Message: ${message}`, `RequestId: ${request.requestId}`];
  const list = wrap('ul', lines.map((line) => element('li', line)).join(''));
  const body = wrap('head', element('title', title)) + wrap('body', element('h1', title) + list);
  return { status, headers, body: wrap('html', body) };
}

function titleOf(code: S3Code): string {
  const { status } = errorTable[code];
  if (status === 404) return 'Not Found';
  if (status === 403) return 'Forbidden';
  if (status === 405) return 'Method Not Allowed';
  return code;
}
