/** Users' objects as image sources: found by URL, authorized as in the proxy, and not copied. */

import type { SourceObject, SourceReader, UserObjects } from '#cloud/image';
import { Failure, isFailure } from '#common';
import type { StoredContent } from '#core/disk-files/stored-content';
import type { Identity } from '#core/identity';
import { unlessMissing } from '#core/operations';
import type { Endpoints } from '#membership/endpoints';
import type { Container, ObjectRef } from '#objects';
import {
  type AssembleOptions,
  isInternal,
  isManifest,
  publicEtag,
  resolveContent,
  type SharedSource,
  wholeSegments,
} from '#objects/reading';
import type { ObjectReader } from '#proxy';
import { accountOf } from '#proxy/authenticator';
import { holdContainer, type ObjectStore } from '../../interfaces/storage-calls.ts';
import { adaptIdentity } from '../../workers/authenticator.ts';
import { objectUrlReader, type UrlObject } from '../object-urls.ts';
import { fixSegments, sourceChanged } from './fixed-segments.ts';

export interface UserObjectsParts {
  readonly objects: ObjectStore;
  readonly identity: Identity;
  readonly endpoints: Endpoints;
  /** The account of image and volume data, which no caller may name as a source. */
  readonly imageAccount: string;
  readonly imageContainer: string;
}

export function userObjects(parts: UserObjectsParts): UserObjects {
  const read = objectUrlReader(parts.endpoints);
  return {
    find: async (uri, reader) => {
      const named = read(uri);
      return named === undefined ? undefined : await findObject(parts, named, reader);
    },
    share: async (source, name) => {
      const { objects, imageAccount, imageContainer } = parts;
      const sources = await piecesOf(objects, source);
      const container = await ensureContainer(objects, imageAccount, imageContainer);
      await objects.containers.makeInternal(container);
      if (sources === undefined) return false;
      const target = { container, name, isOwner: true };
      return (await objects.objects.lend({ sources, target })) !== undefined;
    },
    open: (source) => openObject(parts.objects, source),
  };
}

const notThere = (cause?: unknown) =>
  new Failure(
    'missing',
    'source-missing',
    'The source object does not exist or is not readable. Check its name and permissions',
    { cause },
  );

async function findObject(
  parts: UserObjectsParts,
  named: UrlObject,
  { token, projectId, client }: SourceReader,
): Promise<SourceObject> {
  try {
    const container = await openContainer(parts.objects, named, projectId);
    const path = `/v1/${container.account}/${container.name}/${named.object}`;
    const identity = await adaptIdentity(parts.identity).validateToken(token, {
      method: 'GET',
      path,
    });
    if (identity === undefined) throw notThere();
    const from = { remoteAddress: client?.remoteAddress ?? '', secure: client?.isSecure === true };
    return await readable(parts, { identity, client: from }, container, named.object);
  } catch (error) {
    if (isFailure(error) && (error.kind === 'missing' || error.kind === 'denied'))
      throw notThere(error);
    if (isFailure(error) && error.code === 'segment-changed') throw notThere(error);
    throw error;
  }
}

async function readable(
  { objects, imageAccount, imageContainer }: UserObjectsParts,
  reader: ObjectReader,
  container: Container,
  object: string,
): Promise<SourceObject> {
  const mayRead = async (of: Container, name: string) => {
    const isOurs = of.account === imageAccount && [imageContainer, holdContainer].includes(of.name);
    const source = { container: of, object: name };
    if (isOurs || !(await objects.mayRead(reader, of.account, source))) throw notThere();
  };
  await mayRead(container, object);
  const source = await describeSource({ service: objects, mayRead }, { container, name: object });
  if (!source.isManifest) return source;
  // Segments are resolved later without the caller, so a manifest needs account-wide access.
  if (!(await objects.mayRead(reader, source.account, undefined))) throw notThere();
  return source;
}

/** A symlink stands for its target. */
async function describeSource(
  options: Omit<AssembleOptions, 'account'>,
  { container, name }: ObjectRef,
): Promise<SourceObject> {
  const { account } = container;
  const named = await options.service.objects.get({ container, name });
  const { stored, at } = await resolveContent(options, named, account);
  const inAccount = { ...options, account: at?.account ?? account };
  const segments = isManifest(stored.info) ? await fixSegments(inAccount, stored) : undefined;
  const { assemble } = await resolveContent(
    segments?.options ?? options,
    stored,
    inAccount.account,
  );
  return {
    ...(at ?? { account, container: container.name, object: name }),
    etag: publicEtag(stored.info),
    sizeBytes: (await assemble()).size,
    isManifest: segments !== undefined,
    ...(segments && { segmentsDigest: segments.digest }),
  };
}

async function openContainer(
  objects: ObjectStore,
  { account, bucket }: UrlObject,
  projectId: string | undefined,
): Promise<Container> {
  if (account !== undefined) return await objects.containers.open(account, bucket);
  const own = projectId === undefined ? undefined : accountOf(projectId);
  return await objects.containers.resolve(bucket, own);
}

/** Limits a manifest's segments to its own account, for which the caller was authorized. */
function assembleInAccount(service: ObjectStore, account: string): AssembleOptions {
  const mayRead = (container: Container) => {
    if (container.account !== account || isInternal(container)) throw notThere();
  };
  return { service, account, mayRead };
}

/** Makes no access check: the caller must be allowed to read the whole account. */
export async function findOwnObject(
  objects: ObjectStore,
  account: string,
  { container: name, object }: { readonly container: string; readonly object: string },
): Promise<SourceObject> {
  const container = await objects.containers.open(account, name);
  return await describeSource(assembleInAccount(objects, account), { container, name: object });
}

export async function openObject(
  objects: ObjectStore,
  source: SourceObject,
): Promise<StoredContent> {
  const { stored, options } = await openSource(objects, source);
  const { size, read } = await (await resolveContent(options, stored, source.account)).assemble();
  return { sizeBytes: size, read };
}

/**
 * Invariant: the ETag alone never identifies the object. A manifest can have any ETag, and can name
 * segments that the caller may not read.
 */
async function openSource(objects: ObjectStore, source: SourceObject) {
  const container = await objects.containers.open(source.account, source.container);
  const stored = await objects.objects.get({ container, name: source.object });
  const isSame =
    publicEtag(stored.info) === source.etag &&
    isManifest(stored.info) === (source.isManifest === true);
  if (!isSame || stored.info.kind === 'symlink')
    throw sourceChanged(source.container, source.object);
  const options = assembleInAccount(objects, source.account);
  const segments = isManifest(stored.info) ? await fixSegments(options, stored) : undefined;
  if (segments?.digest !== source.segmentsDigest)
    throw sourceChanged(source.container, source.object);
  return { container, stored, options: segments?.options ?? options };
}

/** The objects that make up the source, or undefined if any piece is only part of an object. */
export async function piecesOf(
  objects: ObjectStore,
  source: SourceObject,
): Promise<readonly SharedSource[] | undefined> {
  const { container, stored, options } = await openSource(objects, source);
  if (isManifest(stored.info)) return await wholeSegments(options, stored);
  return [{ container, name: source.object, etag: stored.info.etag }];
}

/** Only reads if the container exists. */
export async function ensureContainer(
  { containers }: ObjectStore,
  account: string,
  name: string,
): Promise<Container> {
  const existing = await unlessMissing(containers.open(account, name));
  return existing ?? (await containers.create({ account, name })).container;
}
