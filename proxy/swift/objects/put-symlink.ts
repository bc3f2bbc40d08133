/** PUT with `X-Symlink-Target` creates a symlink, which is static if it has an ETag. */
import { Buffer } from 'node:buffer';
import { isFailure } from '#common';
import {
  linkAccountField,
  linkBytesField,
  linkEtagField,
  linkTargetField,
  type ObjectAddress,
  type ObjectInfo,
} from '#objects';
import type { Reply } from '../../exchange.ts';
import { writtenAt } from '../containers/synced-writes.ts';
import type { NewObject } from '../dispatch/find-object.ts';
import { htmlHeaders, refusal } from '../refusal.ts';
import { quotaOf } from '../stages/claim-quota.ts';
import { headerOf, type ObjectRequest, type OperationServices } from '../swift-request.ts';
import { decodePercent } from '../text.ts';
import { stripQuotes } from './conditional.ts';
import { encryptionOf } from './encryption.ts';
import { checkObjectName, created, readFields, readPutConditions } from './object-fields.ts';
import { locationOf, parseObjectPath } from './object-path.ts';

const targetHeader = 'X-Symlink-Target';

export async function putSymlink(
  request: ObjectRequest,
  services: OperationServices,
  place: NewObject,
): Promise<Reply> {
  const { exchange, path } = request;
  if ((await exchange.body.whole(1).catch(tooLong)).length > 0)
    throw refusal('bad-request', 'Symlink requests require a zero byte body');
  checkObjectName(path.object);
  const { target, account, etag } = readTarget(request);
  const at = { ...target, account: account ?? path.account };
  if (at.account === path.account && at.container === path.container && at.object === path.object)
    throw refusal('bad-request', 'Symlink cannot target itself');
  const resolved = etag === undefined ? undefined : await findTarget(place, at, etag);
  const fields = readFields(exchange, path.object, services.clock);
  const conditions = readPutConditions(request);
  const encryption = await encryptionOf(services);
  const { info } = await services.objects.objects.put({
    container: place.container,
    name: path.object,
    ...fields,
    contentType: headerOf(exchange, 'content-type')
      ? (fields.contentType ?? '')
      : (resolved?.contentType ?? 'application/symlink'),
    system: {
      [linkTargetField]: `${target.container}/${target.object}`,
      ...(account === undefined ? {} : { [linkAccountField]: account }),
      ...(etag === undefined || resolved === undefined
        ? {}
        : { [linkEtagField]: etag, [linkBytesField]: String(resolved.size), ...resolved.slo }),
    },
    kind: 'symlink',
    ...quotaOf(request),
    ...writtenAt(request),
    body: Buffer.alloc(0),
    ...(conditions === undefined ? {} : { conditions }),
    ...(encryption === undefined ? {} : { encryption }),
  });
  return created(info, info.etag);
}

function tooLong(error: unknown): Buffer {
  if (isFailure(error) && error.code === 'body-too-large') return Buffer.alloc(1);
  throw error;
}

function readTarget({ exchange }: ObjectRequest) {
  const value = headerOf(exchange, 'x-symlink-target') ?? '';
  if (decodePercent(value)?.startsWith('/') === true)
    throw refusal(
      'precondition-failed',
      `${targetHeader} header must be of the form <container name>/<object name>`,
    );
  const target = parseObjectPath(targetHeader, value);
  const header = headerOf(exchange, 'x-symlink-target-account');
  const account = header === undefined ? undefined : checkAccount(decodePercent(header));
  const tag = headerOf(exchange, 'x-symlink-target-etag');
  const etag = tag ? stripQuotes(tag) : undefined;
  if (etag !== undefined && /[;"\\]/.test(etag))
    throw refusal('bad-request', 'Bad X-Symlink-Target-Etag format');
  return { target, account, etag };
}

export function checkAccount(name: string | undefined): string {
  if (!name) throw refusal('precondition-failed', 'Account name cannot be empty', htmlHeaders);
  if (name.includes('/'))
    throw refusal('precondition-failed', 'Account name cannot contain slashes', htmlHeaders);
  return name;
}

interface ResolvedTarget {
  readonly size: number;
  readonly contentType: string;
  /** For listings: the ETag of a static large object. */
  readonly slo: Readonly<Record<string, string>>;
}

/** The target of a static link must exist and match its ETag. */
async function findTarget(
  place: NewObject,
  at: ObjectAddress,
  etag: string,
): Promise<ResolvedTarget> {
  let info: ObjectInfo;
  try {
    info = await place.describeTarget(at, etag);
  } catch (error) {
    if (isFailure(error, 'missing'))
      throw refusal('conflict', 'X-Symlink-Target does not exist', {
        'Content-Location': locationOf(at),
      });
    throw error;
  }
  const size = info.kind === 'slo' ? Number(info.system['slo-size']) : info.size;
  const sloEtag = info.system['slo-etag'];
  const slo = sloEtag === undefined ? {} : { 'slo-etag': sloEtag };
  return { size, contentType: info.contentType, slo };
}
