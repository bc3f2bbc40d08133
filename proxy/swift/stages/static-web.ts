/** Swift's staticweb: index objects, error pages and listings, set by container metadata. */

import { Buffer } from 'node:buffer';
import { isFailure } from '#common';
import type { Fields } from '#objects';
import type { Reply } from '../../exchange.ts';
import { isStaticWeb } from '../../sites/site-slots.ts';
import { listingMax, xmlText } from '../containers/listing.ts';
import { pagedListing } from '../containers/paged-listing.ts';
import { refusedListingPage, type WebEntry, webStyle } from '../containers/web-listing.ts';
import { preauthorize } from '../dispatch/authorizer.ts';
import { isSuccess, page, refusal, renderingFailures } from '../refusal.ts';
import { isVisitAtApi, redirectToSite } from '../site-origin.ts';
import { headersOf, subRequest } from '../sub-request.ts';
import {
  type ContainerRequest,
  headerOf,
  isContainerRequest,
  isObjectRequest,
  type ObjectRequest,
  type SwiftHandler,
  type SwiftRequest,
  type SwiftServices,
  type SwiftStage,
} from '../swift-request.ts';
import { encodePercent, isTrue } from '../text.ts';

/** Marks a folder page for `temp-url.ts`, which removes the header. */
export const folderPageHeader = 'X-Backend-Content-Generator';

interface Site {
  readonly index: string;
  readonly error: string;
  readonly listings: boolean;
  readonly isSite: boolean;
  readonly label: string;
  readonly css: string;
  readonly folderType: string;
}

function siteOf({ metadata }: { readonly metadata: Fields }): Site {
  const text = (name: string) => (metadata[`web-${name}`] ?? '').trim();
  return {
    index: text('index'),
    error: text('error'),
    listings: isTrue(text('listings')),
    isSite: isStaticWeb({ metadata }),
    label: text('listings-label'),
    css: text('listings-css'),
    folderType: text('directory-type') || 'application/directory',
  };
}

interface Context {
  readonly services: SwiftServices;
  readonly request: ContainerRequest;
  readonly next: SwiftHandler;
  readonly site: Site;
}

export function createStaticWeb(services: SwiftServices): SwiftStage {
  return (request, next) => {
    const { exchange, caller, path } = request;
    if (exchange.method !== 'GET' && exchange.method !== 'HEAD') return next(request);
    if (path.container === undefined) return next(request);
    const { grant, identity } = caller;
    const isKnown = grant === undefined ? identity !== undefined : grant.prefix === undefined;
    if (isKnown && !isTrue(headerOf(exchange, 'x-web-mode'))) return next(request);
    if (!isObjectRequest(request) && !isContainerRequest(request)) return next(request);
    const serve = isVisitAtApi(request) ? serveVisitor : servePage;
    return serve(request, next, services);
  };
}

function servePage(request: ContainerRequest, next: SwiftHandler, services: SwiftServices) {
  if (isObjectRequest(request)) return serveObject(request, next, services);
  return serveContainer(request, next, services);
}

/** Only a site that the visitor may read reveals its address. */
async function serveVisitor(
  request: ContainerRequest,
  next: SwiftHandler,
  services: SwiftServices,
): Promise<Reply> {
  const site = await findSite(request, services);
  const isOpen = site.isSite && isSuccess(await checkAccess({ services, request, next, site }));
  const moved = isOpen ? await redirectToSite(request, services) : undefined;
  return moved ?? (await servePage(request, next, services));
}

async function findSite(request: ContainerRequest, services: SwiftServices): Promise<Site> {
  try {
    const { account, container } = request.path;
    return siteOf(await services.objects.containers.open(account, container));
  } catch (error) {
    if (isFailure(error, 'missing')) return siteOf({ metadata: {} });
    throw error;
  }
}

async function serveContainer(
  request: ContainerRequest,
  next: SwiftHandler,
  services: SwiftServices,
): Promise<Reply> {
  const site = await findSite(request, services);
  return await containerPage({ services, request, next, site });
}

/** Reading pages needs object access, but a listing needs listing access. */
function checkAccess({ services, request, site }: Context): Promise<Reply> {
  const { path } = request;
  const needed =
    path.object !== undefined || site.index === '' ? path : { ...path, object: site.index };
  return renderingFailures(async () => {
    await preauthorize(subRequest(request, { method: 'GET', path: needed }), services);
    return { status: 200, headers: {} };
  });
}

async function containerPage(context: Context): Promise<Reply> {
  const { services, request, next, site } = context;
  const { exchange } = request;
  const denied = await checkAccess(context);
  if (!isSuccess(denied)) return await errorReply(context, denied);
  if (!site.isSite) {
    if (isTrue(headerOf(exchange, 'x-web-mode'))) return page(404);
    return await next(request);
  }
  if (!hasSlash(request)) return redirect(request, services);
  if (site.index === '') return await listing(context, '');
  const index = await getObject(context, site.index);
  if (index.status === 404) return await listing(context, '');
  return isFine(index) ? forFolder(context, index) : await errorReply(context, index);
}

async function serveObject(
  request: ObjectRequest,
  next: SwiftHandler,
  services: SwiftServices,
): Promise<Reply> {
  const reply = await renderingFailures(() => next(request));
  if (!isFine(reply) && reply.status !== 404) return reply;
  const site = await findSite(request, services);
  const context: Context = { services, request, next, site };
  if (!site.isSite || (isFine(reply) && !isFolderMark(reply, site))) return reply;
  return await folderPage(context, request.path.object);
}

async function folderPage(context: Context, object: string): Promise<Reply> {
  const { services, request, site } = context;
  if (site.index !== '') {
    const index = await getObject(context, `${object}${hasSlash(request) ? '' : '/'}${site.index}`);
    if (isFine(index))
      return hasSlash(request) ? forFolder(context, index) : redirect(request, services);
    if (index.status !== 404) return await errorReply(context, index);
  }
  if (hasSlash(request)) return await listing(context, object);
  const below = await list(
    context,
    new Map([...folderQuery, ['limit', '1'], ['prefix', `${object}/`]]),
  );
  if (!isSuccess(below) || entriesOf(below).length === 0)
    return await errorReply(context, page(404));
  return redirect(request, services);
}

function isFolderMark({ headers }: Reply, { folderType }: Site): boolean {
  return headers['Content-Type'] === folderType && Number(headers['Content-Length'] ?? 0) <= 1;
}

function isFine({ status }: Reply): boolean {
  return status >= 200 && status < 400;
}

function hasSlash({ exchange }: SwiftRequest): boolean {
  return exchange.url.split('?', 1)[0]?.endsWith('/') === true;
}

function forFolder({ request }: Context, reply: Reply): Reply {
  if (request.caller.grant === undefined) return reply;
  return { ...reply, headers: { ...reply.headers, [folderPageHeader]: 'staticweb' } };
}

function redirect({ exchange, caller }: SwiftRequest, { swift }: SwiftServices): Reply {
  const [folder = '', query = ''] = exchange.url.split(/\?(.*)/s, 2);
  // The redirect keeps the signature, which also covers the folder.
  const path = caller.grant === undefined || query === '' ? `${folder}/` : `${folder}/?${query}`;
  const base = swift.staticWebUrlBase;
  const host = headerOf(exchange, 'host');
  const origin =
    base || (host === undefined ? '' : `${exchange.secure ? 'https' : 'http'}://${host}`);
  const target = `${origin}${base === '' ? (exchange.prefix ?? '') : ''}${path}`;
  const shown = xmlText(target);
  const body = `<html><h1>Moved Permanently</h1><p>The resource has moved to <a href="${shown}">${shown}</a>.</p></html>`;
  const headers = { Location: target, 'Content-Type': 'text/html; charset=UTF-8' };
  return { status: 301, headers, body };
}

async function getObject({ request, next }: Context, object: string): Promise<Reply> {
  const { exchange, path } = request;
  const inner = subRequest(request, {
    method: exchange.method,
    path: { account: path.account, container: path.container, object },
    query: request.query,
    headers: headersOf(exchange),
  });
  return await renderingFailures(() => next(inner));
}

async function errorReply(context: Context, reply: Reply): Promise<Reply> {
  const { site, request, next } = context;
  const { grant } = request.caller;
  const object = `${reply.status}${site.error}`;
  if (site.error === '' || !object.startsWith(grant?.prefix ?? '')) return reply;
  const { account, container } = request.path;
  const inner = subRequest(request, { method: 'GET', path: { account, container, object } });
  const own = await renderingFailures(() => next(inner));
  return isSuccess(own) ? { ...own, status: reply.status } : reply;
}

const folderQuery = [
  ['delimiter', '/'],
  ['format', 'json'],
] as const;

async function list({ request, next }: Context, query: SwiftRequest['query']): Promise<Reply> {
  const { account, container } = request.path;
  const inner = subRequest(request, { method: 'GET', path: { account, container }, query });
  return await renderingFailures(() => next(inner));
}

function entriesOf({ body }: Reply): readonly WebEntry[] {
  if (!Buffer.isBuffer(body) || body.length === 0) return [];
  const parsed: unknown = JSON.parse(body.toString());
  return Array.isArray(parsed) ? parsed : [];
}

async function listing(context: Context, prefix: string): Promise<Reply> {
  const { site, request } = context;
  const path = `/v1/${request.path.account}/${request.path.container}/${prefix}`;
  const label = site.label === '' ? path : `${site.label}/${prefix}`;
  const about = { label, prefix, css: site.css, index: site.index };
  if (!site.listings)
    return await errorReply(context, { ...page(404), body: refusedListingPage(about) });
  let refused: Reply | undefined;
  const read = async (limit: number, marker: string | undefined) => {
    const range = Object.entries({ prefix, marker: marker ?? '', limit: String(limit) });
    const reply = await list(context, new Map([...folderQuery, ...range]));
    const entries = isSuccess(reply) ? entriesOf(reply) : [];
    if (!isSuccess(reply) && marker !== undefined) throw refusal('unavailable');
    if (!isSuccess(reply)) refused = reply;
    else if (prefix !== '' && marker === undefined && entries.length === 0) refused = page(404);
    const last = entries[limit - 1];
    const isFile = ({ subdir }: WebEntry) => Number(subdir === undefined);
    return {
      entries: entries.toSorted((a, b) => isFile(a) - isFile(b)),
      next: last && String(last.name ?? last.subdir),
    };
  };
  const headers = { 'Content-Type': 'text/html; charset=UTF-8' };
  const signed = request.caller.grant;
  const links = {
    query: signed === undefined ? '' : signedQuery(request),
    top: signed?.prefix ?? '',
  };
  const style = webStyle({ ...about, ...links });
  const body = await pagedListing(context.services.clock, { limit: listingMax, read }, style);
  if (refused !== undefined) return await errorReply(context, refused);
  return forFolder(context, { status: 200, headers, body });
}

function signedQuery({ query }: SwiftRequest): string {
  const pairs = [...query].filter(([name]) => name.startsWith('temp_url_') || name === 'inline');
  return `?${pairs.map(([name, value]) => `${name}=${encodePercent(value)}`).join('&')}`;
}
