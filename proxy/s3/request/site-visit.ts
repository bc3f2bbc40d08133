/** Which requests are for a website, and whether they arrived at its own origin. */
import { isFailure } from '#common';
import type { Container, ObjectService } from '#objects';
import type { Exchange } from '../../exchange.ts';
import type { SiteOrigins } from '../../sites/site-origins.ts';
import { isWithoutAddress } from '../../sites/site-slots.ts';
import { labelOf } from '../../sites/site-urls.ts';
import { websiteDocument } from '../config/website.ts';
import { invalidRequest, S3Failure } from '../reply/s3-failure.ts';
import type { S3Address } from './address.ts';
import type { S3Reply } from './request.ts';
import type { RequestHead } from './request-head.ts';

export interface SiteParts {
  readonly objects: ObjectService;
  readonly sites: SiteOrigins;
  readonly domains: readonly string[];
}

/** `/~BUCKET/` leads to a website. A signed request means a container's name. */
export function isSitePath({ headers, path, query }: RequestHead, { bucket }: S3Address): boolean {
  if (!bucket.startsWith('~') || !/^\/(~|%7e)./i.test(path)) return false;
  return !headers.has('authorization') && !headers.has('x-auth-token') && !/Signature=/.test(query);
}

/** The port belongs to the project, and not to a later bucket of the same name. */
export async function bucketAtSlot(slot: number, { sites, objects }: SiteParts): Promise<string> {
  const site = await sites.find(slot);
  const bucket = site && (await findBucket(objects, site.container));
  if (bucket === undefined || bucket.account !== site?.account) throw new S3Failure('NoSuchBucket');
  return bucket.name;
}

/** The response to `/~BUCKET/…` at the API's origin. Undefined if the bucket is no website. */
export async function redirectToSite(
  exchange: Exchange,
  name: string,
  { sites, objects, domains }: SiteParts,
): Promise<S3Reply | undefined> {
  const bucket = await findBucket(objects, name);
  if (bucket?.system[websiteDocument.field] === undefined) return undefined;
  const site = { account: bucket.account, container: name, label: labelOf(name), domains };
  try {
    const url = await sites.urlFor(exchange, { api: 's3', ...site });
    return { status: 302, headers: { location: url + exchange.url.replace(/^\/[^/?]*\/?/, '') } };
  } catch (error) {
    throw isWithoutAddress(error) ? invalidRequest(error.message) : error;
  }
}

/** At its own origin, a page that was written for `/~BUCKET/` still links there. */
export function redirectFormerLink({ url }: Exchange, name: string): S3Reply | undefined {
  const base = [`/~${name}/`, `/s3/~${name}/`].find((one) => url.startsWith(one));
  if (base === undefined) return undefined;
  // Two slashes would name another host.
  return { status: 302, headers: { location: url.slice(base.length).replace(/^[/\\]*/, '/') } };
}

async function findBucket(objects: ObjectService, name: string): Promise<Container | undefined> {
  try {
    return await objects.containers.resolve(name, undefined);
  } catch (error) {
    if (isFailure(error, 'missing') || isFailure(error, 'invalid')) return undefined;
    throw error;
  }
}
