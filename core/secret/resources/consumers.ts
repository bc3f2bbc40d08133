/**
 * Consumers of secrets (since 1.1) and containers, registered to show that a secret or container is
 * in use.
 */
import Type from 'typebox';
import type { ApiReply, PolicyTarget, Route, VersionRange } from '#core/api';
import { deleteRows, insertRows } from '#core/state';
import {
  callerOf,
  isUuid,
  json,
  parameter,
  projectOf,
  type Request,
  route,
  type SecretCaller,
} from '../caller.ts';
import type { SecretCore } from '../core.ts';
import { missing, secretFailure } from '../failures.ts';
import { holderService, isVolumeKey } from '../needed-keys.ts';
import { pageReply, pagingOf } from '../paging.ts';
import { reserveSecretQuota } from '../quotas.ts';
import {
  consumersOf,
  containerOf,
  containerTarget,
  membersOf,
  secretOf,
  secretTarget,
} from '../rows.ts';
import type { ConsumerRow } from '../tables.ts';
import {
  containerConsumerView,
  containerView,
  refOf,
  secretConsumerView,
  secretView,
} from '../views.ts';

type Fields = Pick<ConsumerRow, 'name' | 'kind' | 'target'>;

interface Owner {
  readonly collection: 'secrets' | 'containers';
  readonly rules: 'secret_consumers' | 'container_consumers';
  readonly path: string;
  readonly versions?: VersionRange;
  row(request: Request): Promise<{ readonly id: string; readonly project_id: string }>;
  target(request: Request): Promise<PolicyTarget>;
  view(row: ConsumerRow): object;
  /** The view of the secret or container after the change. */
  whole(request: Request): Promise<object>;
}

const text = (maxLength: number) => Type.String({ minLength: 1, maxLength });
const ofSecret = Type.Object({
  service: text(255),
  resource_type: text(255),
  resource_id: text(255),
});
const ofContainer = Type.Object({ name: text(36), URL: text(255) });

export function consumerRoutes(core: SecretCore): Route<SecretCaller>[] {
  const secrets: Owner = {
    collection: 'secrets',
    rules: 'secret_consumers',
    path: '/v1/secrets/:secret_id/consumers',
    versions: { from: '1.1' },
    row: (request) => secretOf(core, request),
    target: secretTarget(core),
    view: secretConsumerView,
    whole: async (request) => {
      const row = await secretOf(core, request);
      return secretView(request, row, await consumersOf(core.db, row.id));
    },
  };
  const containers: Owner = {
    collection: 'containers',
    rules: 'container_consumers',
    path: '/v1/containers/:container_id/consumers',
    row: (request) => containerOf(core, request),
    target: containerTarget(core),
    view: containerConsumerView,
    whole: async (request) => {
      const row = await containerOf(core, request);
      const consumers = await consumersOf(core.db, row.id);
      return containerView(request, row, await membersOf(core.db, row.id), consumers);
    },
  };
  return [
    ...readRoutes(core, secrets),
    ...readRoutes(core, containers),
    ...(['POST', 'DELETE'] as const).flatMap((method) => {
      const change = method === 'POST' ? addConsumer : removeConsumer;
      return [
        route({
          ...changeOf(secrets, method),
          body: ofSecret,
          handle: async (request) => {
            const { service: name, resource_type: kind, resource_id: target } = request.body;
            if (name === holderService) await refuseOnVolumeKey(core, request);
            return await change(core, secrets, request, { name, kind, target });
          },
        }),
        route({
          ...changeOf(containers, method),
          body: ofContainer,
          handle: (request) => {
            const { name, URL: target } = request.body;
            return change(core, containers, request, { name, kind: '', target });
          },
        }),
      ];
    }),
  ];
}

/** An administrator can remove the holder of backups that were discarded with their disk. */
async function refuseOnVolumeKey(core: SecretCore, request: Request): Promise<void> {
  const { id } = await secretOf(core, request);
  if (callerOf(request).isAdmin || !(await isVolumeKey(core, id))) return;
  throw secretFailure('forbidden', {
    why: `The volume service manages its consumers of secret ${id}. Delete the volume or the backup instead.`,
  });
}

function changeOf(owner: Owner, method: 'POST' | 'DELETE') {
  const { path, rules, target, versions } = owner;
  return {
    method,
    path,
    policy: `${rules}:${method.toLowerCase()}`,
    mediaTypes: json,
    target: (request: Request) => target(request),
    ...(versions === undefined ? {} : { versions }),
  };
}

function readRoutes(core: SecretCore, owner: Owner): Route<SecretCaller>[] {
  const { path, rules, target, versions } = owner;
  const common = {
    method: 'GET',
    target,
    ...(versions === undefined ? {} : { versions }),
  } as const;
  return [
    route({
      ...common,
      path,
      policy: `${rules}:get`,
      handle: (request) => listConsumers(core, owner, request),
    }),
    route({
      ...common,
      path: `${path}/:consumer_id`,
      // Barbican's rule for a single consumer covers only containers.
      policy: owner.collection === 'secrets' ? `${rules}:get` : 'consumer:get',
      handle: async (request) => {
        const id = parameter(request, 'consumer_id');
        if (!isUuid(id)) throw missing('Not Found. Provided consumer id is invalid.');
        const { id: ownerId } = await owner.row(request);
        const consumer = (await consumersOf(core.db, ownerId)).find((row) => row.id === id);
        if (consumer === undefined) throw noConsumer();
        return { body: owner.view(consumer) };
      },
    }),
  ];
}

const noConsumer = () => missing('Consumer not found.');

async function listConsumers(core: SecretCore, owner: Owner, request: Request): Promise<ApiReply> {
  const page = pagingOf(core, request);
  const { id } = await owner.row(request);
  const all = await consumersOf(core.db, id);
  const entries = all.slice(page.offset, page.offset + page.limit).map(owner.view);
  const path = `${owner.collection}/${id}/consumers`;
  return pageReply(request, path, 'consumers', { ...page, total: all.length, entries });
}

/** Idempotent. */
export async function registerConsumer(
  core: SecretCore,
  owner: { readonly id: string; readonly projectId: string },
  fields: Fields,
): Promise<void> {
  const now = core.nowUs();
  await core.changeOf(owner.projectId, async (tx) => {
    const present = (await consumersOf(tx, owner.id)).find((row) => isSame(row, fields));
    if (present !== undefined) return;
    const id = core.newId();
    await reserveSecretQuota(core, tx, owner.projectId, 'consumers', id);
    await insertRows(tx, 'secret_consumer', {
      id,
      owner_id: owner.id,
      project_id: owner.projectId,
      ...fields,
      created_at_us: now,
      updated_at_us: now,
    });
  });
}

const isSame = (row: ConsumerRow, { name, kind, target }: Fields) =>
  row.name === name && row.kind === kind && row.target === target;

async function addConsumer(
  core: SecretCore,
  owner: Owner,
  request: Request,
  fields: Fields,
): Promise<ApiReply> {
  const { id } = await owner.row(request);
  await registerConsumer(core, { id, projectId: projectOf(request) }, fields);
  const headers = { Location: `${refOf(request, owner.collection, id)}/consumers` };
  return { headers, body: await owner.whole(request) };
}

async function removeConsumer(
  core: SecretCore,
  owner: Owner,
  request: Request,
  fields: Fields,
): Promise<ApiReply> {
  const { id, project_id: ownerProject } = await owner.row(request);
  const caller = callerOf(request);
  await core.change(async (tx) => {
    const consumer = (await consumersOf(tx, id)).find((row) => isSame(row, fields));
    if (consumer === undefined) throw noConsumer();
    if (consumer.project_id !== caller.projectId && ownerProject !== caller.projectId)
      throw secretFailure('forbidden', {
        why: 'Not Allowed. Sorry, only the creator of a consumer can delete it.',
      });
    await deleteRows(tx, 'secret_consumer', { id: consumer.id });
    await core.quotas.release(tx, consumer.id);
  });
  return { body: await owner.whole(request) };
}
