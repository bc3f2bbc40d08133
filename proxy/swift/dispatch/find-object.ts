/** Targets for objects, and for the symlink targets and segments that they refer to. */

import { type Failure, isFailure } from '#common';
import {
  type Container,
  type Content,
  type FollowOptions,
  type ObjectAddress,
  type ObjectInfo,
  type ObjectRef,
  resolveContent,
  type StoredObject,
} from '#objects';
import { findForPolicy, rightsOf } from '../../s3/access/bucket-rights.ts';
import { loadAccountRight } from '../access/account-acl.ts';
import { openContainer } from '../containers/open-container.ts';
import { locationOf } from '../objects/object-path.ts';
import { asDeleteMarker, readVersionId } from '../objects/version-id.ts';
import { RenderedFailure, refusal, renderFailure } from '../refusal.ts';
import type { ObjectRequest, SwiftServices } from '../swift-request.ts';
import type { Authorizer } from './authorizer.ts';
import { onContainer, type Target } from './targets.ts';

export interface FoundObject extends Content {
  /** The container of the requested object, not of a symlink's target. */
  readonly container: Container;
}

export const onObject: Target<ObjectRequest, FoundObject> = async (authorizer, services) => {
  const { request } = authorizer;
  const container = await onContainer(authorizer, services);
  const named = await getVersion(request, services, container);
  if (rightsOf(container).readsTags) authorizer.authorize(container, named.info);
  const only = request.query.get('symlink') === 'get' ? ({ follows: 'none' } as const) : {};
  const content = await follow({ authorizer, services }, named, request.path.account, only);
  return { ...content, container };
};

/** Where an object is written, and the objects that it may refer to. Each read is authorized. */
export interface NewObject {
  readonly container: Container;
  /** Follows symlinks. */
  describeSegment(address: ObjectAddress): Promise<ObjectInfo>;
  /** Follows static symlinks, and fails unless their end has this ETag. */
  describeTarget(address: ObjectAddress, etag: string): Promise<ObjectInfo>;
}

export const onNewObject: Target<ObjectRequest, NewObject> = async (authorizer, services) => {
  const container = await onContainer(authorizer, services);
  const reader = { authorizer, services };
  const { objects } = services.objects;
  return {
    container,
    describeSegment: async (address) => {
      const ref = await openOther(reader, address);
      const info = await objects.head(ref);
      if (info.kind !== 'symlink') return info;
      return (await follow(reader, await objects.get(ref), address.account)).stored.info;
    },
    describeTarget: async (from, etag) => {
      const stored = await objects.get(await openOther(reader, from));
      const only = { etag, follows: 'static', from } as const;
      return (await follow(reader, stored, from.account, only)).stored.info;
    },
  };
};

interface Reader {
  readonly authorizer: Authorizer<ObjectRequest>;
  readonly services: SwiftServices;
}

async function openOther(reader: Reader, address: ObjectAddress): Promise<ObjectRef> {
  const { authorizer, services } = reader;
  await loadAccountRight(authorizer.request.caller, address.account, services);
  const container = await openContainer(
    authorizer.request,
    services,
    address.account,
    address.container,
  );
  await readCheckOf(reader)(container, address.object);
  return { container, name: address.object };
}

async function getVersion(
  request: ObjectRequest,
  { objects }: SwiftServices,
  container: Container,
): Promise<StoredObject> {
  const ref = { container, name: request.path.object };
  const versionId = readVersionId(request, container);
  if (versionId === undefined) return await objects.objects.get(ref);
  try {
    return await objects.objects.get(ref, { versionId });
  } catch (error) {
    throw asDeleteMarker(error, versionId);
  }
}

/** The content behind `stored`. Failures include the location reached. */
async function follow(
  reader: Reader,
  stored: StoredObject,
  account: string,
  only: Pick<FollowOptions, 'etag' | 'follows'> & { readonly from?: ObjectAddress } = {},
): Promise<Content> {
  const { services } = reader;
  let last = only.from;
  try {
    return await resolveContent(
      {
        service: services.objects,
        mayRead: readCheckOf(reader),
        hopsMax: services.swift.symlinkHopsMax,
        onHop: (target) => {
          last = target;
        },
        ...only,
      },
      stored,
      account,
    );
  } catch (error) {
    if (!isFailure(error) || last === undefined) throw error;
    const reply = renderFailure(withSwiftMessage(error, services));
    if (reply.status === 500) throw error;
    const headers = { ...reply.headers, 'Content-Location': locationOf(last) };
    throw new RenderedFailure(error, { ...reply, headers });
  }
}

function withSwiftMessage(error: Failure, { swift }: SwiftServices): Failure {
  const { etag, wanted } = error.facts;
  if (error.code === 'link-too-long')
    return refusal(
      'conflict',
      `Too many levels of symbolic links, maximum allowed is ${swift.symlinkHopsMax}`,
    );
  if (error.code !== 'link-changed') return error;
  const text = `Object Etag '${etag}' does not match X-Symlink-Target-Etag header '${wanted}'`;
  return refusal('conflict', text);
}

/** Authorizes the reads of symlink targets and segments, which may be in other accounts. */
function readCheckOf({ authorizer, services }: Reader) {
  return async (container: Container, object: string): Promise<void> => {
    await loadAccountRight(authorizer.request.caller, container.account, services);
    const info = await findForPolicy(services.objects, container, object);
    authorizer.authorizeOther('s3:GetObject', container, { key: object, info });
  };
}
