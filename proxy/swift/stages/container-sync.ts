/** Container sync: authenticates incoming writes, and records work for `sync-job.ts`. */

import { isFailure } from '#common';
import { type Container, syncToField } from '#objects';
import type { Grant } from '../../access/caller.ts';
import type { Reply } from '../../exchange.ts';
import { syncKeyField } from '../containers/container-fields.ts';
import { findRealmKey, isSameText, syncSignature } from '../containers/sync-realms.ts';
import { syncedSet, writeDeletionNote, writtenUs } from '../containers/synced-writes.ts';
import { removeNote, writeNote } from '../notes.ts';
import { isSuccess, page, refusal } from '../refusal.ts';
import { granted } from '../sub-request.ts';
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

export function createContainerSync(services: SwiftServices): SwiftStage | undefined {
  if (services.swift.syncRealms.length === 0) return undefined;
  const admit = createAdmit(services);
  return async (request, next) => {
    const auth = headerOf(request.exchange, 'x-container-sync-auth');
    const known = auth === undefined ? request : await admit(request, auth);
    const { method } = known.exchange;
    if (isContainerRequest(known) && (method === 'PUT' || method === 'POST' || method === 'DELETE'))
      return await noteContainer(known, next, services);
    try {
      if (isObjectRequest(known) && method === 'DELETE')
        return await noteSyncedDeletion(known, next, services);
      return await next(known);
    } catch (error) {
      // A newer write won the race. The response is the same as if it had come first.
      const isOvertaken = isFailure(error) && error.code === 'condition-failed';
      if (isOvertaken && known.internal?.synced === true) return page(202);
      throw error;
    }
  };
}

function createAdmit(services: SwiftServices) {
  const check = async (request: SwiftRequest, auth: string): Promise<Grant | undefined> => {
    const { path, exchange } = request;
    const [realm = '', nonce = '', signature = '', ...rest] = auth.split(/\s+/);
    const realmKey = findRealmKey(services.swift, realm);
    if (rest.length > 0 || realmKey === undefined || path.container === undefined) return undefined;
    const { account, container } = path;
    const found = await services.objects.containers.open(account, container);
    const userKey = found.system[syncKeyField];
    if (!userKey) return undefined;
    const own = exchange.url.split('?', 1)[0] ?? '';
    const known = {
      method: exchange.method,
      timestamp: headerOf(exchange, 'x-timestamp') ?? '0',
      nonce,
      realmKey,
      userKey,
    };
    const isGood = [own, (exchange.prefix ?? '') + own].some((path) =>
      isSameText(signature, syncSignature({ ...known, path })),
    );
    return isGood ? { account, container } : undefined;
  };
  return async (request: SwiftRequest, auth: string): Promise<SwiftRequest> => {
    const grant = await check(request, auth);
    if (grant !== undefined)
      return { ...request, caller: granted(request.caller, grant), internal: { synced: true } };
    const text = 'X-Container-Sync-Auth header not valid; contact cluster operator for support.';
    throw refusal('unauthorized', text, {
      'WWW-Authenticate': 'SwiftContainerSync realm="unknown"',
    });
  };
}

async function noteContainer(
  request: ContainerRequest,
  next: SwiftHandler,
  { objects }: SwiftServices,
): Promise<Reply> {
  const { exchange, path } = request;
  const reply = await next(request);
  const isNamed =
    exchange.headers['x-container-sync-to'] !== undefined ||
    exchange.headers['x-container-sync-key'] !== undefined ||
    exchange.headers['x-remove-container-sync-to'] !== undefined;
  const key = `${path.account}/${path.container}`;
  if (exchange.method === 'DELETE' && isSuccess(reply)) await removeNote(objects, syncedSet, key);
  else if (isNamed && isSuccess(reply)) {
    const container = await objects.containers.open(path.account, path.container);
    if (container.system[syncToField] === undefined) await removeNote(objects, syncedSet, key);
    else {
      await writeNote(objects, syncedSet, { key, value: '0' });
      await objects.replication.follow(container);
    }
  }
  return reply;
}

/** After a synced deletion, its note gets the exact time. */
async function noteSyncedDeletion(
  request: ObjectRequest,
  next: SwiftHandler,
  { objects }: SwiftServices,
): Promise<Reply> {
  const syncedUs = writtenUs(request);
  if (syncedUs === undefined) return await next(request);
  const container = await openIfThere(request, objects);
  const reply = await next(request);
  if (isSuccess(reply) && container?.system[syncToField] !== undefined)
    await writeDeletionNote(objects, { container, name: request.path.object }, syncedUs);
  return reply;
}

async function openIfThere(
  { path }: ObjectRequest,
  objects: SwiftServices['objects'],
): Promise<Container | undefined> {
  try {
    return await objects.containers.open(path.account, path.container);
  } catch {
    // The operation itself reports the error.
    return undefined;
  }
}
