/** Routes that grant, check and revoke roles of users and groups on projects, domains or system. */
import type { Method, Route } from '#core/api';
import { findRow } from '#core/state';
import { type IdentityCaller, parameter, type Request, route } from '../../caller.ts';
import type { Db, IdentityCore } from '../../core.ts';
import { forbidden, notFound } from '../../failures.ts';
import type { ActorType, AssignmentRow, TargetType } from '../../tables.ts';
import { domains, findDomain } from '../projects/domain-rows.ts';
import { findProject, projects } from '../projects/project-rows.ts';
import { linked, listReply } from '../views.ts';
import { roles, roleView } from './roles.ts';

interface GrantKind {
  readonly target: TargetType;
  readonly actor: ActorType;
  readonly inherited: boolean;
}

type Grant = Omit<AssignmentRow, 'role_id'>;

const kinds: readonly GrantKind[] = (['project', 'domain', 'system'] as const).flatMap((target) =>
  (['user', 'group'] as const).flatMap((actor) =>
    [false, true]
      .filter((inherited) => !(inherited && target === 'system'))
      .map((inherited) => ({ target, actor, inherited })),
  ),
);

export function grantRoutes(core: IdentityCore): Route<IdentityCaller>[] {
  return kinds.flatMap((kind) => routesOfKind(core, kind));
}

function pathOf(kind: GrantKind): string {
  const target = kind.target === 'system' ? 'system' : `${kind.target}s/:${kind.target}_id`;
  const inherit = kind.inherited ? '/OS-INHERIT' : '';
  return `/v3${inherit}/${target}/${kind.actor}s/:${kind.actor}_id/roles`;
}

function routesOfKind(core: IdentityCore, kind: GrantKind): Route<IdentityCaller>[] {
  const { db } = core;
  const collection = pathOf(kind);
  const member = `${collection}/:role_id`;
  const suffix = kind.inherited ? '/inherited_to_projects' : '';
  const rule = (verb: string, plural = false) =>
    `identity:${verb}_${kind.target === 'system' ? 'system_' : ''}grant${plural ? 's' : ''}`;
  const target = (request: Request) => targetOf(db, request, kind);
  const one = (
    method: Method,
    verb: string,
    handle: (grant: Grant, roleId: string) => Promise<void>,
  ) =>
    route({
      method,
      path: member + suffix,
      policy: rule(verb),
      target,
      handle: async (request) => {
        const grant = await theGrant(db, request, kind);
        const roleId = parameter(request, 'role_id');
        await roles.get(db, roleId);
        await handle(grant, roleId);
        return { status: 204 };
      },
    });
  return [
    route.get(collection + suffix, {
      policy: rule('list', true),
      target,
      handle: async (request) => {
        const grant = await theGrant(db, request, kind);
        const rows = await db
          .selectFrom('identity_role')
          .innerJoin('identity_assignment', 'identity_assignment.role_id', 'identity_role.id')
          .selectAll('identity_role')
          .where((where) => where.and(grant))
          .orderBy('name')
          .execute();
        const views = rows.map((row) => linked(request, 'roles', roleView(row)));
        return listReply(request, 'roles', views);
      },
    }),
    one('GET', 'check', async (grant, roleId) => {
      const row = await findRow(db, 'identity_assignment', { ...grant, role_id: roleId }, [
        'role_id',
      ]);
      if (row === undefined) throw assignmentMissing(grant, roleId);
    }),
    one('PUT', 'create', async (grant, roleId) => {
      await core.change(async (transaction) => {
        await refuseForeignRole(transaction, grant, roleId);
        await transaction
          .insertInto('identity_assignment')
          .values({ ...grant, role_id: roleId })
          .onConflict((conflict) => conflict.doNothing())
          .execute();
      });
    }),
    one('DELETE', 'revoke', async (grant, roleId) => {
      await core.change(async (transaction) => {
        const deleted = await transaction
          .deleteFrom('identity_assignment')
          .where((where) => where.and({ ...grant, role_id: roleId }))
          .executeTakeFirst();
        if (deleted.numDeletedRows === 0n) throw assignmentMissing(grant, roleId);
      });
    }),
  ];
}

const findActor = (db: Db, type: ActorType, id: string) =>
  db
    .selectFrom(type === 'user' ? 'identity_user' : 'identity_group')
    .select(['id', 'domain_id'])
    .where('id', '=', id)
    .executeTakeFirst();

async function targetOf(db: Db, request: Request, kind: GrantKind) {
  const actor = await findActor(db, kind.actor, parameter(request, `${kind.actor}_id`));
  const role = await roles.find(db, request.params.role_id ?? '');
  const project =
    kind.target === 'project' ? await findProject(db, parameter(request, 'project_id')) : undefined;
  const domain =
    kind.target === 'domain' ? await findDomain(db, parameter(request, 'domain_id')) : undefined;
  return {
    target: {
      [kind.actor]: actor,
      project: project && { id: project.id, domain_id: project.domain_id ?? project.id },
      domain: domain && { id: domain.id },
      role: role && { name: role.name, domain_id: role.domain_id === '' ? null : role.domain_id },
    },
  };
}

async function theGrant(db: Db, request: Request, kind: GrantKind): Promise<Grant> {
  const actorId = parameter(request, `${kind.actor}_id`);
  if ((await findActor(db, kind.actor, actorId)) === undefined) throw notFound(kind.actor, actorId);
  const targetId = kind.target === 'system' ? 'system' : parameter(request, `${kind.target}_id`);
  if (kind.target === 'project') await projects.get(db, targetId);
  if (kind.target === 'domain') await domains.get(db, targetId);
  return {
    actor_type: kind.actor,
    actor_id: actorId,
    target_type: kind.target,
    target_id: targetId,
    inherited: kind.inherited ? 1 : 0,
  };
}

/** A domain-specific role can be granted on any domain, but only on its own domain's projects. */
async function refuseForeignRole(db: Db, grant: Grant, roleId: string): Promise<void> {
  const role = await roles.find(db, roleId);
  if (role === undefined || role.domain_id === '') return;
  const target = await findProject(db, grant.target_id);
  if (target !== undefined && target.domain_id !== null && target.domain_id !== role.domain_id)
    throw forbidden(`The target must be in the same domain as the role ${roleId} being assigned.`);
}

const assignmentMissing = (grant: Grant, roleId: string) =>
  notFound(
    'role assignment',
    `role: ${roleId}, user or group: ${grant.actor_id}, project, domain, or system: ${grant.target_id}`,
  );
