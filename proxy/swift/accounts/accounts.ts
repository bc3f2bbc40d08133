/** Account operations. PUT and DELETE are optional, and only for reseller admins. */

import type { Account } from '#objects';
import { accountAclField } from '../../access/entries.ts';
import { bindNames, shownFields } from '../../access/names/bind-names.ts';
import { withBound } from '../../access/names/holders.ts';
import { accountAclNames } from '../../access/names/named-documents.ts';
import type { Reply } from '../../exchange.ts';
import { cleanAccountAcl, domainOf } from '../access/account-acl.ts';
import { findKeySetter, withAccountKeys, withSigners } from '../access/signing-keys.ts';
import { containerStyle, listingReply, readFormat, readRange } from '../containers/listing.ts';
import { byName, pagedListing } from '../containers/paged-listing.ts';
import { applyChange, readMetadata, writeMetadata } from '../metadata.ts';
import { htmlHeaders, htmlType, page, refusal } from '../refusal.ts';
import { applyQuoting, writeQuoting } from '../stages/etag-quoter.ts';
import { readOnlyField, readOnlyHeader } from '../stages/read-only.ts';
import {
  headerOf,
  type Operation,
  type OperationServices,
  type SwiftRequest,
} from '../swift-request.ts';
import { fromHeader, timestamp, titleCase, toHeader } from '../text.ts';
import { deletedField, queueAccountForReaping } from './account-reaper.ts';
import { applyQuotas, writeQuotas } from './quota-headers.ts';

const nameBytesMax = 256;

function checkName({ path }: SwiftRequest): void {
  const length = Buffer.byteLength(path.account);
  if (length > nameBytesMax)
    throw refusal(
      'bad-request',
      `Account name length of ${length} longer than ${nameBytesMax}`,
      htmlHeaders,
    );
}

async function accountHeaders(
  account: Account,
  { caller }: SwiftRequest,
  services: OperationServices,
): Promise<Record<string, string | number>> {
  const usage = await services.objects.accounts.recentUsage(account.name);
  const domainId = await domainOf(caller, account.name, services);
  const headers: Record<string, string | number> = {
    'X-Account-Container-Count': usage.containers,
    'X-Account-Object-Count': usage.objects,
    'X-Account-Bytes-Used': usage.bytes,
    'X-Timestamp': timestamp(account.createdUs ?? 0),
    'X-Put-Timestamp': timestamp(account.createdUs ?? 0),
    'Accept-Ranges': 'bytes',
    ...(domainId === undefined ? {} : { 'X-Account-Project-Domain-Id': domainId }),
  };
  for (const [policy, part] of usage.policies) {
    const name = `X-Account-Storage-Policy-${titleCase(policy)}`.replace(/-[a-z]/, (text) =>
      text.toUpperCase(),
    );
    headers[`${name}-Container-Count`] = part.containers;
    headers[`${name}-Object-Count`] = part.objects;
    headers[`${name}-Bytes-Used`] = part.bytes;
  }
  const row = { ...account, account: account.name };
  writeMetadata(headers, 'account', await withAccountKeys(services, row, caller));
  writeQuoting(headers, 'Account', account.system);
  writeQuotas(headers, account);
  const acl = (await shownFields(services, row, [accountAclField]))[accountAclField];
  if (acl) headers['X-Account-Access-Control'] = toHeader(acl);
  return headers;
}

export const getAccount: Operation<SwiftRequest> = async (request, services) => {
  const { exchange, path, query } = request;
  checkName(request);
  const format = readFormat(exchange, query);
  const range = readRange(query);
  const account = await services.objects.accounts.get(path.account);
  if (isDeleted(account)) return gone();
  const headers = await accountHeaders(account, request, services);
  if (exchange.method === 'HEAD')
    return {
      status: 204,
      headers: { ...headers, 'Content-Type': `${format}; charset=utf-8`, Vary: 'Accept' },
    };
  const usage = format !== 'text/plain';
  const read = async (limit: number, marker: string | undefined) => {
    const part = { ...range, usage, limit, ...(marker === undefined ? {} : { marker }) };
    const page = await services.objects.accounts.listContainers(path.account, part);
    return byName(page);
  };
  const style = containerStyle(format, path.account);
  const body = await pagedListing(services.clock, { limit: range.limit, read }, style);
  return listingReply(format, body, headers);
};

export const postAccount: Operation<SwiftRequest> = async (request, services) => {
  const { exchange, path } = request;
  const header = headerOf(exchange, 'x-account-access-control');
  const acl = header === undefined ? undefined : cleanAccountAcl(fromHeader(header) ?? header);
  checkName(request);
  const change = readMetadata(exchange, 'account');
  const present = await services.objects.accounts.get(path.account);
  if (isDeleted(present)) return gone();
  const stored = { kind: accountAclNames, account: path.account, text: acl ?? '' };
  const bound = new Map(
    acl === undefined ? [] : [[accountAclField, await bindNames(services, stored)]],
  );
  const setter = await findKeySetter(services, { ...request.caller, ...path }, change);
  await services.objects.accounts.update(path.account, (account) => ({
    metadata: applyChange(account.metadata, change),
    system: withSigners(
      withBound(accountFields(request, account, acl, services), bound),
      change,
      setter,
    ),
  }));
  return { status: 204, headers: htmlHeaders };
};

/** The system fields after the request: the ACL, quotas and switches. */
function accountFields(
  { exchange }: SwiftRequest,
  { system }: Account,
  acl: string | undefined,
  { offers }: OperationServices,
): Account['system'] {
  const stored = acl === undefined ? system : { ...system, [accountAclField]: acl };
  const own = offers.has('etag-quoter') ? applyQuoting(exchange, 'Account', stored) : stored;
  const limited = applyQuotas(exchange, own);
  const readOnly = headerOf(exchange, readOnlyHeader);
  return readOnly === undefined ? limited : { ...limited, [readOnlyField]: readOnly };
}

function isDeleted(account: Account): boolean {
  return account.system[deletedField] !== undefined;
}

/** The response for a deleted account, until the reaper has removed it. */
function gone(): Reply {
  return {
    status: 410,
    headers: { 'Content-Type': htmlType, 'X-Account-Status': 'Deleted' },
    body: '',
  };
}

export const putAccount: Operation<SwiftRequest> = async (request, services) => {
  checkName(request);
  const change = readMetadata(request.exchange, 'account');
  const before = await services.objects.accounts.get(request.path.account);
  if (isDeleted(before)) throw refusal('conflict');
  const setter = await findKeySetter(services, { ...request.caller, ...request.path }, change);
  await services.objects.accounts.update(request.path.account, (account) => ({
    metadata: applyChange(account.metadata, change),
    system: withSigners(account.system, change, setter),
  }));
  return before.createdUs === undefined
    ? { status: 201, headers: htmlHeaders, body: '' }
    : page(202);
};

export const deleteAccount: Operation<SwiftRequest> = async (request, services) => {
  if (!services.swift.accountManagement) return page(405, { Allow: 'GET, HEAD, POST, OPTIONS' });
  const { accounts } = services.objects;
  const { account: name } = request.path;
  const before = await accounts.get(name);
  if (before.createdUs === undefined && (await accounts.countContainers(name)) === 0)
    throw refusal('not-found');
  const mark = { [deletedField]: String(services.clock.latestUs()) };
  const marked = await accounts.update(name, ({ system }) => ({ system: { ...mark, ...system } }), {
    frees: true,
  });
  // Also when the request is repeated: the first request may have failed between the two writes.
  await queueAccountForReaping(services, marked);
  if (isDeleted(before)) throw refusal('not-found');
  return { status: 204, headers: htmlHeaders };
};
