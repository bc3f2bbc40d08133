/** Creates, finds and lists containers. Each is a row under its account. */
import { randomUuid } from '#common';
import type { RowChange } from '#quorum';
import type { ObjectContext } from '../context.ts';
import { objectFailure } from '../failures.ts';
import { noFields } from '../fields.ts';
import { listObjects } from '../object-listing.ts';
import { decodeContainer, encodeContainer } from '../rows/container-row.ts';
import { retryUnknownOutcome } from '../rows/retry-unknown-outcome.ts';
import { containerRef } from '../rows/tables.ts';
import { listVersions } from '../versions/list-versions.ts';
import { createNames, type NameRegistry } from './bucket-names.ts';
import { changeContainer, containerMissing, makeInternal } from './change-container.ts';
import { checkBucketChange } from './check-bucket-change.ts';
import type { Container, ContainerService, CreateContainer } from './container-service.ts';
import { countContainer } from './count-container.ts';
import { deleteContainer } from './delete-container.ts';
import { endHandoffChecks } from './end-handoff-checks.ts';
import { withoutPrivateObjects } from './public-access.ts';
import { fetchContainer, readInContainer } from './read-container.ts';
import { readContainer } from './read-container-row.ts';

export const defaultPolicy = 'default';
const nameBytesMax = 256;

export function createContainers(context: ObjectContext): ContainerService {
  const names = createNames(context, (account, name) => readContainer(context, { account, name }));
  context.invalidations.follow(async ({ account, container, drains }) => {
    if (container === undefined) return;
    context.fences.learn(container.id, container.fenceEpoch);
    context.cache.forget(account, container.name);
    if (drains) await context.fences.drain(container.id);
  });
  return {
    open: (account, name) => openContainer(context, account, name),
    findCached: (account, name) => context.cache.find(account, name),
    resolve: (name, account) => resolveContainer(context, names, name, account),
    usage: (container) =>
      readInContainer(context, container, (now) => countContainer(context, now)),
    holdings: (container) =>
      readInContainer(context, container, (now) => context.holdings.of(context, now)),
    create: (request) => createContainer(context, names, request),
    update: (container, change, options) =>
      context.sole.within(() => changeContainer(context, container, change, options)),
    makeInternal: (container) => makeInternal(context, container),
    endHandoffChecks: (account, signal) => endHandoffChecks(context, account, signal),
    delete: (account, name) =>
      context.sole.within(() => deleteContainer(context, names, account, name)),
    list: (container, request) =>
      readInContainer(context, container, (now) => listObjects(context, now, request)),
    listVersions: (container, request) =>
      readInContainer(context, container, (now) => listVersions(context, now, request)),
    forget: (account, name) => context.cache.forget(account, name),
  };
}

async function openContainer(
  context: ObjectContext,
  account: string,
  name: string,
): Promise<Container> {
  const container = await findContainer(context, account, name);
  if (container === undefined) throw containerMissing(account, name);
  return container;
}

async function findContainer(
  context: ObjectContext,
  account: string,
  name: string,
): Promise<Container | undefined> {
  return (
    context.cache.find(account, name) ??
    (await fetchContainer(context, { account, name }))?.container
  );
}

async function resolveContainer(
  context: ObjectContext,
  names: NameRegistry,
  name: string,
  account: string | undefined,
): Promise<Container> {
  if (account !== undefined) {
    const own = await findContainer(context, account, name);
    if (own !== undefined) return own;
  }
  const owner = await names.find(name);
  if (owner === undefined) throw containerMissing(account ?? '', name);
  return await openContainer(context, owner, name);
}

function checkName(name: string): void {
  const good = name.length > 0 && Buffer.byteLength(name) <= nameBytesMax && !/[/\0]/.test(name);
  if (good && name.isWellFormed()) return;
  throw objectFailure('name-invalid', 'Invalid container name. Check its length and characters', {
    facts: { length: name.length },
  });
}

async function createContainer(
  context: ObjectContext,
  names: NameRegistry,
  request: CreateContainer,
): Promise<{ readonly container: Container; readonly created: boolean }> {
  checkName(request.name);
  if (!request.isAdopted) checkBucketChange(request.name, noFields, request.system ?? noFields);
  if (request.restoredFromUs === undefined) context.coding.check(request.policy ?? defaultPolicy);
  const ours = new Set<string>();
  const container = await retryUnknownOutcome(async () => {
    // Each attempt has its own ID and claim, since an earlier attempt's container may be deleted.
    const { account, name } = request;
    const id = randomUuid(context.random);
    ours.add(id);
    // The name is registered first, so that no bucket exists without its name.
    const claim = request.skipsRegistry ? undefined : await names.claim({ account, name, id });
    if (request.globalName === true && claim?.owner !== account) {
      const message = 'Another account owns this bucket name. Choose another name';
      throw objectFailure('container-name-taken', message, { facts: { container: name } });
    }
    return claim?.container?.account === account
      ? claim.container
      : await insertContainer(context, request, id);
  });
  const created = ours.has(container.id);
  if (!created && request.exclusive === true)
    throw objectFailure('container-exists', 'The container already exists. Choose another name', {
      facts: { container: request.name },
    });
  context.cache.forget(request.account, request.name);
  context.changed.note('created', container);
  return { container, created };
}

/** Returns the new container, or the one that already exists. */
async function insertContainer(
  context: ObjectContext,
  request: CreateContainer,
  id: string,
): Promise<Container> {
  const nowUs = context.clock.latestUs();
  const { system = noFields } = request;
  const fresh: Container = {
    account: request.account,
    name: request.name,
    id,
    createdUs: request.restoredFromUs ?? nowUs,
    modifiedUs: nowUs,
    policy: request.policy ?? defaultPolicy,
    shards: 1,
    metadata: request.metadata ?? noFields,
    system: context.allNotePublicAcls?.() === false ? withoutPrivateObjects(system) : system,
    strictOnly: true,
  };
  let container = fresh;
  const insert: RowChange = (present) => {
    container = fresh;
    if (present === undefined) return encodeContainer(fresh, false);
    container = decodeContainer(request.account, present);
    return 'keep';
  };
  await context.tables.update(containerRef(request.account, request.name), insert);
  return container;
}
