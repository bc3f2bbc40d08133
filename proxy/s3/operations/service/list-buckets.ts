/** ListBuckets: the containers of the caller's project. */

import { Pacer } from '#common';
import type { ContainerListEntry, ListContainers, Page } from '#objects';
import { renderListing } from '../../../render-listing.ts';
import { ownerId } from '../../access/owner-id.ts';
import type { Operation, S3Services } from '../../context.ts';
import type { Project } from '../../dispatch/targets.ts';
import { xmlReply } from '../../reply/reply.ts';
import { S3Failure } from '../../reply/s3-failure.ts';
import { decodeToken, encodeToken } from '../../request/continuation-token.ts';
import { listingDate } from '../../request/http-date.ts';
import { numberParameter } from '../../request/numbers.ts';
import { regionName } from '../../request/region.ts';
import { element, isXmlText, label, optionalElement, s3Frame, wrap } from '../../xml/write.ts';

const bucketsMax = 10_000;

export const listBuckets: Operation<Project> = async (request, services, { caller, isVisible }) => {
  const { objects, settings } = services;
  const prefix = request.query.get('prefix');
  const token = request.query.get('continuation-token');
  const bounds = { name: 'max-buckets', min: 1, max: bucketsMax };
  const options: ListContainers = {
    limit: numberParameter(request.query, bounds) ?? bucketsMax,
    ...(prefix === undefined ? {} : { prefix }),
    ...(token === undefined ? {} : { marker: decodeToken(token).after }),
  };
  const region = regionName(settings.region);
  const isElsewhere = (request.query.get('bucket-region') ?? region) !== region;
  const list = () =>
    isVisible === undefined
      ? objects.accounts.listContainers(caller.account, options)
      : listVisible({ account: caller.account, isVisible }, services, options);
  const page = isElsewhere ? { entries: [], more: false } : await list();
  if (isVisible !== undefined && page.entries.length === 0) throw new S3Failure('AccessDenied');
  const shown = isPaginated(request.query) ? region : undefined;
  const last = page.entries.at(-1)?.name;
  const next = page.more && last !== undefined ? encodeToken({ after: last }) : undefined;
  const owner =
    element('ID', ownerId(caller.account)) +
    label('DisplayName', caller.identity.projectName ?? '');
  const { open, close } = s3Frame('ListAllMyBucketsResult', `${wrap('Owner', owner)}<Buckets>`);
  const after = optionalElement('ContinuationToken', next) + optionalElement('Prefix', prefix);
  const frame = { open, separator: '', close: `</Buckets>${after}${close}` };
  const render = (entry: ContainerListEntry) => renderBucket(entry, shown);
  return xmlReply(200, await renderListing(services.clock, page.entries, render, frame));
};

/** The page is filled here, because a continuation token would reveal a hidden name. */
async function listVisible(
  {
    account,
    isVisible,
  }: { readonly account: string; readonly isVisible: (bucket: string) => boolean },
  { objects, clock }: S3Services,
  options: ListContainers,
): Promise<Page<ContainerListEntry>> {
  const entries: ContainerListEntry[] = [];
  const pacer = new Pacer(clock);
  for (let rest = { ...options, limit: bucketsMax }; ;) {
    const page = await objects.accounts.listContainers(account, rest);
    for (const entry of page.entries) {
      await pacer.pause();
      if (!isVisible(entry.name ?? '')) continue;
      if (entries.length === options.limit) return { entries, more: true };
      entries.push(entry);
    }
    const marker = page.entries.at(-1)?.name;
    if (!page.more || marker === undefined) return { entries, more: false };
    rest = { ...rest, marker };
  }
}

/** Only paginated responses include each bucket's region. */
function isPaginated(query: ReadonlyMap<string, string>): boolean {
  return ['prefix', 'continuation-token', 'max-buckets', 'bucket-region'].some((name) =>
    query.has(name),
  );
}

function renderBucket(entry: ContainerListEntry, region: string | undefined): string {
  // Swift allows names that XML cannot carry.
  if (entry.name === undefined || !isXmlText(entry.name)) return '';
  return wrap(
    'Bucket',
    element('Name', entry.name) +
      element('CreationDate', listingDate(entry.createdUs)) +
      optionalElement('BucketRegion', region),
  );
}
