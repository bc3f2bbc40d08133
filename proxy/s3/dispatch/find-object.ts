/** Targets for stored objects. They are authorized once found, since tags and ACLs may decide. */
import { isFailure } from '#common';
import {
  type Container,
  type Content,
  isManifest,
  type ObjectInfo,
  type ObjectPart,
  type ReadChoice,
  readSegments,
  resolveContent,
  type StoredObject,
  segmentBounds,
} from '#objects';
import { loadAccountState } from '../../access/account-state.ts';
import { findForPolicy } from '../access/bucket-rights.ts';
import { s3Principal } from '../access/s3-principal.ts';
import { readDocument } from '../body/read-document.ts';
import { manifestEtag } from '../reply/manifest-etag.ts';
import { S3Failure } from '../reply/s3-failure.ts';
import { httpDate } from '../request/http-date.ts';
import type { S3Request } from '../request/request.ts';
import { customerKeyOf } from '../sse.ts';
import type { Authorizer, Target } from './authorizer.ts';

export interface FoundObject<T> {
  readonly container: Container;
  readonly object: T;
}

/** A version's row, whose tags, ACL or lock a handler reads or changes. */
export interface FoundVersion extends FoundObject<ObjectInfo> {
  readonly versionId: string | undefined;
  /** Authorizes the request again, for the row that a change is about to replace. */
  recheck(present: ObjectInfo): void;
}

export interface Lookup {
  readonly container: Container;
  readonly key: string;
  readonly versionId: string | undefined;
  readonly customerKey: Buffer | undefined;
}

export interface Reader extends Pick<Authorizer, 'permit' | 'services' | 'action'> {
  authorize(container: Container, info: ObjectInfo): void;
}

/** The object with its content. Swift's symlinks are followed, and its manifests assembled. */
export const onContent: Target<FoundObject<StoredObject>> = (authorizer) => {
  const { key, head } = authorizer.request;
  const customerKey = customerKeyOf(head);
  const found = authorizer.findBucket();
  const open = (container: Container) =>
    openContent(authorizer, { container, key, versionId: authorizer.versionId, customerKey });
  return found instanceof Promise ? found.then(open) : open(found);
};

export async function openContent(
  reader: Reader,
  lookup: Lookup,
): Promise<FoundObject<StoredObject>> {
  const { container, key: name } = lookup;
  let object: StoredObject;
  try {
    object = await reader.services.objects.objects.get({ container, name }, choiceOf(lookup));
  } catch (error) {
    // Only a caller who may read the object learns that it needs another key.
    if (isFailure(error, 'invalid') || isFailure(error, 'denied')) await findRow(reader, lookup);
    throw seenBy(error, reader, lookup);
  }
  reader.authorize(container, object.info);
  return {
    container,
    object: refers(object.info) ? await resolved(object, lookup, reader) : object,
  };
}

/** What a read of the content would say about the object. */
export const onDescription: Target<FoundObject<ObjectInfo>> = async (authorizer) => {
  const { key, head } = authorizer.request;
  const customerKey = customerKeyOf(head);
  const container = await authorizer.findBucket();
  const lookup = { container, key, versionId: authorizer.versionId, customerKey };
  const info = await findRow(authorizer, lookup);
  // The metadata of an SSE-C object also requires its key.
  await authorizer.services.objects.encryption.keyOf(info.system, customerKey);
  if (!refers(info)) return { container, object: info };
  return { container, object: (await openContent(authorizer, lookup)).object.info };
};

export const onVersion: Target<FoundVersion> = async (authorizer) => {
  const { request, versionId } = authorizer;
  const container = await authorizer.findBucket();
  const lookup = { container, key: request.key, versionId, customerKey: undefined };
  const object = await findRow(authorizer, lookup);
  return {
    container,
    object,
    versionId,
    recheck: (present) => authorizer.authorize(container, present),
  };
};

export type DocumentFacts = Pick<S3Request, 'requestLock' | 'requestTags'>;

/** Ten tags of the greatest length fit, even if every character is written as a reference. */
const factsBytesMax = 65_536;

/** Conditions of policies can name what the document sets, so it is read first. */
export function onVersionWith(parse: (document: Buffer) => DocumentFacts): Target<FoundVersion> {
  return async (authorizer) => {
    authorizer.amend(parse(await readDocument(authorizer.request, factsBytesMax)));
    return await onVersion(authorizer);
  };
}

async function findRow(reader: Reader, lookup: Lookup): Promise<ObjectInfo> {
  const { container, key: name } = lookup;
  let info: ObjectInfo;
  try {
    info = await reader.services.objects.objects.head({ container, name }, choiceOf(lookup));
  } catch (error) {
    throw seenBy(error, reader, lookup);
  }
  reader.authorize(container, info);
  return info;
}

const currentVersion: ReadChoice = {};

function choiceOf({ versionId, customerKey }: Lookup): ReadChoice {
  if (versionId === undefined && customerKey === undefined) return currentVersion;
  return {
    ...(versionId === undefined ? {} : { versionId }),
    ...(customerKey === undefined ? {} : { customerKey }),
  };
}

/** A caller who cannot list the key must not learn that it is missing. */
function seenBy(error: unknown, { permit, action }: Reader, lookup: Lookup): unknown {
  if (!isFailure(error, 'missing')) return error;
  const { container, key, versionId } = lookup;
  if (!permit.mayLearnMissing(container, key, action))
    return new S3Failure('AccessDenied', { cause: error });
  const marker = error.facts.deleteMarker === true ? { 'x-amz-delete-marker': 'true' } : {};
  const id = error.facts.versionId;
  const headers = { ...marker, ...(typeof id === 'string' ? { 'x-amz-version-id': id } : {}) };
  if (error.code === 'object-missing')
    return new S3Failure('NoSuchKey', { details: { Key: key }, headers, cause: error });
  if (error.code === 'version-missing')
    return new S3Failure('NoSuchVersion', {
      details: { Key: key, VersionId: versionId ?? '' },
      cause: error,
    });
  if (error.code === 'delete-marker') {
    const modifiedUs = Number(error.facts.modifiedUs ?? 0);
    return new S3Failure('MethodNotAllowed', {
      details: { Method: permit.request.head.method, ResourceType: 'DeleteMarker' },
      headers: { ...headers, allow: 'DELETE', 'last-modified': httpDate(modifiedUs) },
      cause: error,
    });
  }
  return error;
}

const refers = (info: ObjectInfo): boolean => info.kind === 'symlink' || isManifest(info);

async function partsOf(stored: StoredObject): Promise<readonly ObjectPart[]> {
  const segments = await readSegments(stored);
  return segments.map((segment, at) => ({
    number: at + 1,
    size: segmentBounds(segment).length,
    etag: segment.hash ?? '',
  }));
}

/** A symlink keeps its version, tags and lock, and shows the rest of its target. */
async function resolved(
  named: StoredObject,
  lookup: Lookup,
  reader: Reader,
): Promise<StoredObject> {
  const content = await authorizedContent(named, lookup, reader);
  const { info, inline, read } = isManifest(content.stored.info)
    ? await assembled(content, reader)
    : content.stored;
  if (content.at === undefined) return { info, inline, read };
  const { versionId: _, ...target } = info;
  const { name, versionId, system } = named.info;
  const modifiedUs = Math.max(named.info.modifiedUs, info.modifiedUs);
  return {
    info: { ...target, name, system, modifiedUs, ...(versionId && { versionId }) },
    inline,
    read,
  };
}

async function authorizedContent(
  named: StoredObject,
  lookup: Lookup,
  reader: Reader,
): Promise<Content> {
  const { permit, services, action } = reader;
  let last: Pick<Lookup, 'container' | 'key'> = lookup;
  const mayRead = async (container: Container, key: string) => {
    last = { container, key };
    await loadAccountState(s3Principal(permit.request).caller, container.account, services);
    const info = await findForPolicy(services.objects, container, key);
    if (!permit.may('s3:GetObject', container, { key, info })) throw new S3Failure('AccessDenied');
  };
  try {
    return await resolveContent(
      { service: services.objects, mayRead, hopsMax: services.symlinkHopsMax },
      named,
      lookup.container.account,
    );
  } catch (cause) {
    if (!isFailure(cause, 'missing')) throw cause;
    const mayLearn = permit.mayLearnMissing(last.container, last.key, action);
    throw new S3Failure(mayLearn ? 'NoSuchKey' : 'AccessDenied', { cause });
  }
}

async function assembled({ stored, assemble }: Content, { permit }: Reader): Promise<StoredObject> {
  const whole = await assemble();
  const { parts: _, ...info } = stored.info;
  const parts =
    info.kind === 'slo' && permit.request.query.has('partNumber')
      ? await partsOf(stored)
      : undefined;
  // The kind, system fields and checksums describe the manifest, not the assembled data.
  const seen: ObjectInfo = {
    ...info,
    kind: 'plain',
    size: whole.size,
    etag: manifestEtag(whole.etag),
    system: {},
    checksums: {},
    ...(parts === undefined ? {} : { parts }),
  };
  return { info: seen, inline: undefined, read: whole.read };
}
