/** Containers: GET, HEAD, PUT, POST, DELETE. */

import { isFailure } from '#common';
import {
  type Container,
  findBuiltInPolicy,
  type ObjectListEntry,
  type Page,
  regionsOf,
} from '#objects';
import { withBound } from '../../access/names/holders.ts';
import {
  findKeySetter,
  refuseEndedKeys,
  withOwnKeys,
  withSigners,
} from '../access/signing-keys.ts';
import { declaredName } from '../dispatch/declarations.ts';
import type { Deletion, Settings } from '../dispatch/targets.ts';
import { applyChange, readMetadata, writeMetadata } from '../metadata.ts';
import { htmlHeaders, page, refusal } from '../refusal.ts';
import { writeQuoting } from '../stages/etag-quoter.ts';
import {
  type ContainerRequest,
  headerOf,
  type Operation,
  type OperationServices,
} from '../swift-request.ts';
import { httpDate, timestamp } from '../text.ts';
import { applyFields, bindAcls, writeFields } from './container-fields.ts';
import { listFolder } from './list-folder.ts';
import { versionsReply } from './list-versions.ts';
import { type ListingRange, listingReply, objectStyle, readFormat, readRange } from './listing.ts';
import { byName, pagedListing } from './paged-listing.ts';
import { hasVersioningHeader, writeVersioning } from './versions-enabled.ts';
import { writeLocation } from './versions-location.ts';

const nameBytesMax = 256;

/** A container that is no longer in other regions must not show its original policy. */
function policyOf(container: Container, { objects, policies }: OperationServices): string {
  const isRegional = objects.regions.joined?.policyNames().includes(container.policy);
  return regionsOf(container)?.policy ?? (isRegional ? policies.byDefault.name : container.policy);
}

async function containerHeaders(
  services: OperationServices,
  { caller }: ContainerRequest,
  container: Container,
): Promise<Record<string, string | number>> {
  const usage = await services.objects.containers.holdings(container);
  const headers: Record<string, string | number> = {
    'X-Container-Object-Count': usage.objects,
    'X-Container-Bytes-Used': usage.bytes,
    'X-Timestamp': timestamp(container.createdUs),
    'Last-Modified': httpDate(container.modifiedUs),
    'X-Storage-Policy': policyOf(container, services),
    'Accept-Ranges': 'bytes',
  };
  writeMetadata(headers, 'container', await withOwnKeys(services, container, caller));
  writeLocation(headers, container);
  writeVersioning(headers, container);
  writeQuoting(headers, 'Container', container.system);
  await writeFields(headers, container, services);
  return headers;
}

export const listVersions: Operation<ContainerRequest, Container> = async (
  request,
  services,
  container,
) => {
  const range = readRange(request.query);
  const headers = await containerHeaders(services, request, container);
  return await versionsReply(request, services, { container, range, headers });
};

export const getContainer: Operation<ContainerRequest, Container> = async (
  request,
  services,
  container,
) => {
  const { exchange, query } = request;
  const format = readFormat(exchange, query);
  const range = readRange(query);
  const headers = await containerHeaders(services, request, container);
  if (exchange.method === 'HEAD')
    return {
      status: 204,
      headers: { ...headers, 'Content-Type': `${format}; charset=utf-8`, Vary: 'Accept' },
    };
  const read = async (limit: number, marker: string | undefined) => {
    const part = { ...range, limit, ...(marker === undefined ? {} : { marker }) };
    const page = await listed(request, services, container, part);
    return byName(page);
  };
  const style = objectStyle(format, container);
  const body = await pagedListing(services.clock, { limit: range.limit, read }, style);
  return listingReply(format, body, headers);
};

async function listed(
  { query }: ContainerRequest,
  { objects }: OperationServices,
  container: Container,
  range: ListingRange,
): Promise<Page<ObjectListEntry>> {
  if (!query.has('path')) return await objects.containers.list(container, range);
  const entries = await listFolder(objects, container, range);
  return { entries, more: entries.length >= range.limit };
}

async function requestedPolicy(
  { exchange, path }: ContainerRequest,
  { policies, objects }: OperationServices,
): Promise<string | undefined> {
  const name = headerOf(exchange, 'x-storage-policy');
  if (!name) return undefined;
  const policy = policies.find(name);
  // Clients give a container for segments the policy of its parent, which an operator has chosen.
  if (policy === undefined && findBuiltInPolicy(name) !== undefined)
    if ((await objects.accounts.usage(path.account)).policies.has(name)) return name;
  if (policy === undefined) throw refusal('bad-request', `Invalid X-Storage-Policy '${name}'`);
  if (policy.deprecated)
    throw refusal('bad-request', `Storage Policy '${policy.name}' is deprecated`, htmlHeaders);
  return policy.name;
}

export const putContainer: Operation<ContainerRequest, Settings> = async (
  request,
  services,
  settings,
) => {
  const { exchange, path, caller } = request;
  const change = readMetadata(exchange, 'container');
  const setter = await findKeySetter(services, { ...caller, account: path.account }, change);
  const fields = withBound(applyFields(exchange, {}, services), await bindAcls(request, services));
  const system = withSigners(fields, change, setter);
  const metadata = applyChange({}, change);
  const policy = await requestedPolicy(request, services);
  const length = Buffer.byteLength(path.container);
  if (length > nameBytesMax)
    throw refusal(
      'bad-request',
      `Container name length of ${length} longer than ${nameBytesMax}`,
      htmlHeaders,
    );
  await checkContainerLimit(request, services);
  const created = await settings.create({
    metadata,
    system,
    policy: policy ?? services.policies.byDefault.name,
  });
  if (created.created) return { status: 201, headers: htmlHeaders, body: '' };
  if (policy !== undefined && policy !== policyOf(created.container, services))
    throw refusal('conflict');
  await changeContainer(request, services, settings);
  return page(202);
};

async function checkContainerLimit(
  { path }: ContainerRequest,
  { objects, swift }: OperationServices,
): Promise<void> {
  const { containersPerAccountMax: max } = swift;
  if (max === 0) return;
  if ((await objects.accounts.countContainers(path.account)) < max) return;
  const page = await objects.accounts.listContainers(path.account, {
    prefix: path.container,
    limit: 1,
  });
  if (page.entries[0]?.name === path.container) return;
  throw refusal('forbidden', `Reached container limit of ${max}`, htmlHeaders);
}

/** A change of these headers is in force on every member before it is acknowledged. */
const binding = /^x-container-(read|write|sync-(key|to)|meta-temp-url-key(-2)?)$/;

/** Writes even without a change: `Last-Modified` is the time of the last PUT or POST. */
async function changeContainer(
  request: ContainerRequest,
  services: OperationServices,
  settings: Settings,
): Promise<void> {
  const { exchange, path, caller } = request;
  const bound = await bindAcls(request, services);
  const change = readMetadata(exchange, 'container');
  const setter = await findKeySetter(services, { ...caller, account: path.account }, change);
  await settings.change((present) => {
    refuseEndedKeys(present, change);
    return {
      metadata: applyChange(present.metadata, change),
      system: withSigners(
        withBound(applyFields(exchange, present.system, services), bound),
        change,
        setter,
      ),
      setsVersioning: hasVersioningHeader(exchange),
      isBinding: Object.keys(exchange.headers).some((name) => binding.test(declaredName(name))),
    };
  });
}

export const postContainer: Operation<ContainerRequest, Settings> = async (
  request,
  services,
  settings,
) => {
  await changeContainer(request, services, settings);
  return { status: 204, headers: htmlHeaders };
};

export const deleteContainer: Operation<ContainerRequest, Deletion> = async (
  _request,
  services,
  { container, remove },
) => {
  try {
    await remove();
  } catch (error) {
    throw isFailure(error) && error.code === 'container-not-empty'
      ? await notEmpty(container, services)
      : error;
  }
  return { status: 204, headers: htmlHeaders };
};

/** The error distinguishes current objects from noncurrent versions. */
async function notEmpty(
  container: Container | undefined,
  { objects }: OperationServices,
): Promise<Error> {
  const usage = container && (await objects.containers.usage(container));
  if (usage?.objects !== 0) return refusal('conflict');
  return refusal('conflict', 'Delete all versions before deleting container.', htmlHeaders);
}
