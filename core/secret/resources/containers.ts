/** Containers: named sets of secrets. The types `rsa` and `certificate` have fixed members. */
import Type, { type Static } from 'typebox';
import { type ApiReply, optional, type Route } from '#core/api';
import { deleteRows, insertRows } from '#core/state';
import { callerOf, json, projectOf, type Request, route, type SecretCaller } from '../caller.ts';
import type { SecretCore } from '../core.ts';
import { missing } from '../failures.ts';
import { listReply } from '../paging.ts';
import { reserveSecretQuota } from '../quotas.ts';
import { consumersOf, containerOf, containerTarget, findSecret, membersOf } from '../rows.ts';
import { deleteAclAndConsumers } from '../store.ts';
import type { ContainerRow } from '../tables.ts';
import { containerView, refOf } from '../views.ts';
import { type ContainerMember, checkedMembers } from './container-members.ts';

const body = Type.Object({
  name: optional(Type.String({ maxLength: 255 })),
  type: Type.Enum(['generic', 'rsa', 'certificate']),
  secret_refs: Type.Optional(
    Type.Array(
      Type.Object({
        name: optional(Type.String({ maxLength: 255 })),
        secret_ref: Type.String({ minLength: 1, maxLength: 1024 }),
      }),
    ),
  ),
});

export function containerRoutes(core: SecretCore): Route<SecretCaller>[] {
  const target = containerTarget(core);
  return [
    route.get('/v1/containers', {
      policy: 'containers:get',
      handle: (request) => listContainers(core, request),
    }),
    route.post('/v1/containers', {
      policy: 'containers:post',
      mediaTypes: json,
      body,
      handle: async (request) => {
        const row = await createContainer(core, request, request.body);
        const ref = refOf(request, 'containers', row.id);
        return { status: 201, headers: { Location: ref }, body: { container_ref: ref } };
      },
    }),
    route.get('/v1/containers/:container_id', {
      policy: 'container:get',
      target,
      handle: async (request) => ({
        body: await viewOf(core, request, await containerOf(core, request)),
      }),
    }),
    route.delete('/v1/containers/:container_id', {
      policy: 'container:delete',
      target,
      handle: async (request) => {
        await core.change(async (tx) => {
          const { id } = await containerOf(core, request, tx);
          await deleteAclAndConsumers(core, tx, id);
          await deleteRows(tx, 'secret_container', { id });
          await core.quotas.release(tx, id);
        });
        return { status: 204 };
      },
    }),
  ];
}

async function viewOf(core: SecretCore, request: Request, row: ContainerRow) {
  const members = await membersOf(core.db, row.id);
  return containerView(request, row, members, await consumersOf(core.db, row.id));
}

async function createContainer(
  core: SecretCore,
  request: Request,
  input: Static<typeof body>,
): Promise<ContainerRow> {
  const projectId = projectOf(request);
  const members = checkedMembers(input.type, input.secret_refs ?? [], core.settings.membersMax);
  const now = core.nowUs();
  const row: ContainerRow = {
    id: core.newId(),
    project_id: projectId,
    creator_id: callerOf(request).userId,
    name: input.name?.trim() ?? null,
    type: input.type,
    created_at_us: now,
    updated_at_us: now,
  };
  await insertContainer(core, row, members);
  return row;
}

export async function insertContainer(
  core: SecretCore,
  row: ContainerRow,
  members: readonly ContainerMember[],
): Promise<void> {
  await core.changeOf(row.project_id, async (tx) => {
    await reserveSecretQuota(core, tx, row.project_id, 'containers', row.id);
    await insertRows(tx, 'secret_container', row);
    for (const { name, secretId } of members) {
      const secret = await findSecret(core, tx, secretId);
      if (secret?.project_id !== row.project_id)
        throw missing(`Secret provided for '${name}' doesn't exist.`);
      await insertRows(tx, 'secret_container_member', {
        container_id: row.id,
        secret_id: secretId,
        name,
      });
    }
  });
}

async function listContainers(core: SecretCore, request: Request): Promise<ApiReply> {
  const named = ['name', 'type'] as const;
  let matching = core.db
    .selectFrom('secret_container')
    .where('project_id', '=', projectOf(request));
  for (const column of named) {
    const value = request.query.get(column);
    if (value) matching = matching.where(column, '=', value);
  }
  const view = (row: ContainerRow) => viewOf(core, request, row);
  return await listReply(core, request, matching.selectAll(), { name: 'containers', view });
}
