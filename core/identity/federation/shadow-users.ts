/** Shadow users: the local rows of federated users, created at their first login. */
import { createHash } from 'node:crypto';
import { deleteRows, findRow, insertRows } from '#core/state';
import type { Db, IdentityCore, Tx } from '../core.ts';
import { identityFailure } from '../failures.ts';
import { insertUser } from '../resources/actors/users.ts';
import { insertProject } from '../resources/projects/project-rows.ts';
import { users } from '../resources/rows.ts';
import type { ProviderRow, UserRow } from '../tables.ts';
import type { MappingResult } from './mapping.ts';

export interface ShadowUserSpec {
  readonly provider: ProviderRow;
  readonly protocolId: string;
  readonly uniqueId: string;
  readonly displayName: string;
  readonly email: string | undefined;
}

export async function ensureShadowUser(
  core: IdentityCore,
  transaction: Tx,
  of: ShadowUserSpec,
): Promise<UserRow> {
  const key = {
    idp_id: of.provider.id,
    protocol_id: of.protocolId,
    unique_id: of.uniqueId,
  };
  const link = await findRow(transaction, 'identity_federated_user', key, ['user_id']);
  const known = link && (await users.find(transaction, link.user_id));
  const name = await freeName(transaction, of, known?.id);
  if (known !== undefined) {
    if (known.name === name) return known;
    const renamed = { ...known, name };
    await users.update(transaction, renamed, name);
    return renamed;
  }
  const created = await insertUser(core, transaction, {
    name,
    domainId: of.provider.domain_id,
    extra: of.email === undefined ? {} : { email: of.email },
  });
  await insertRows(transaction, 'identity_federated_user', {
    ...key,
    user_id: created.id,
    display_name: of.displayName,
  });
  return created;
}

/** Adds a suffix if the name is taken, so a federated user never takes over an account. */
async function freeName(db: Db, of: ShadowUserSpec, ownId: string | undefined): Promise<string> {
  const preferred = of.displayName.slice(0, 200);
  const taken = await findRow(
    db,
    'identity_user',
    { domain_id: of.provider.domain_id, name: preferred },
    ['id'],
  );
  if (taken === undefined || taken.id === ownId) return preferred;
  const mark = createHash('sha256').update(`${of.provider.id} ${of.uniqueId}`).digest('hex');
  return `${preferred} (${mark.slice(0, 16)})`;
}

/** Memberships last for the provider's `authorization_ttl`, or else only in the token. */
export async function renewMemberships(
  core: IdentityCore,
  transaction: Tx,
  user: UserRow,
  { provider, groupIds }: { readonly provider: ProviderRow; readonly groupIds: readonly string[] },
): Promise<void> {
  const minutes = provider.authorization_ttl ?? 0;
  const key = { user_id: user.id, idp_id: provider.id };
  // Memberships that the provider no longer asserts end at once.
  await deleteRows(transaction, 'identity_expiring_membership', key);
  if (minutes === 0) return;
  const nowUs = core.clock.latestUs();
  for (const groupId of groupIds)
    await insertRows(transaction, 'identity_expiring_membership', {
      ...key,
      group_id: groupId,
      verified_at_us: nowUs,
      expires_at_us: nowUs + minutes * 60e6,
    });
}

/** Creates the mapping's projects in the provider's domain, and grants its roles there. */
export async function provisionProjects(
  core: IdentityCore,
  transaction: Tx,
  user: UserRow,
  {
    provider,
    projects,
  }: { readonly provider: ProviderRow; readonly projects: MappingResult['projects'] },
): Promise<void> {
  for (const { name, roles } of projects) {
    const known = await findRow(
      transaction,
      'identity_project',
      { domain_id: provider.domain_id, name },
      ['id'],
    );
    const projectId =
      known?.id ??
      (await insertProject(core, transaction, { name, domainId: provider.domain_id })).id;
    for (const role of roles) {
      const row = await transaction
        .selectFrom('identity_role')
        .select('id')
        .where('name', '=', role)
        .where('domain_id', 'in', ['', provider.domain_id])
        .executeTakeFirst();
      if (row === undefined) throw identityFailure('unauthorized');
      await transaction
        .insertInto('identity_assignment')
        .values({
          actor_type: 'user',
          actor_id: user.id,
          target_type: 'project',
          target_id: projectId,
          role_id: row.id,
          inherited: 0,
        })
        .onConflict((conflict) => conflict.doNothing())
        .execute();
    }
  }
}
