/** Projects and users for the operator's commands. Names are those of the default domain. */

import { assert, Failure } from '#common';
import { accessKeyOfSshKey } from '#common/crypto/ssh-keys';
import { deleteRows, findRow, findRows, insertRows, updateRows } from '#core/state';
import { type Accounts, roleNamed } from './accounts.ts';
import type { Db, IdentityCore } from './core.ts';
import { notFound } from './failures.ts';
import { insertUser } from './resources/actors/users.ts';
import {
  changeKeyPair,
  findByAccessKey,
  insertKeyPair,
  newKeyPair,
  refuseIamKey,
} from './resources/credentials/credentials.ts';
import { describeKeys } from './resources/credentials/key-details.ts';
import { defaultDomainId } from './resources/projects/domain-rows.ts';
import { insertProject } from './resources/projects/project-rows.ts';
import { removeActor } from './resources/removal.ts';
import { users } from './resources/rows.ts';
import { assignmentsOfUser, effectiveRoles } from './rules/roles.ts';
import { keyPairOf, keyTypes, suspendedKeyType, withSuspender } from './rules/s3-keys.ts';
import type { CredentialRow } from './tables.ts';

export interface Named {
  readonly id: string;
  readonly name: string;
}

export interface UserRoles extends Named {
  readonly enabled: boolean;
  /** The roles that are assigned to the user directly, and not through a group or a domain. */
  readonly projects: readonly { readonly name: string; readonly role: string }[];
}

export interface UserKey {
  readonly name: string | null;
  readonly access_key: string;
  readonly project: string;
  /** ISO 8601. Keys of releases up to 0.3 have no time of creation. */
  readonly created_at: string | null;
  readonly expires_at: string | null;
  readonly last_used_at: string | null;
  readonly is_suspended: boolean;
}

export interface NewKey {
  /** The digest of a public key, which makes the new key an SSH key. */
  readonly sshKey?: string | undefined;
  /** By default the user's default project. */
  readonly project?: string | undefined;
  readonly name?: string | undefined;
  readonly expiresAtMs?: number | undefined;
}

/**
 * Absent fields keep their values. A new key needs a project, and gets a random secret if none is
 * given.
 */
export interface KeyChange {
  readonly accessKey: string;
  readonly secret?: string | undefined;
  readonly project?: string | undefined;
  readonly name?: string | undefined;
  readonly expiresAtMs?: number | null | undefined;
}

export interface PageRequest {
  /** The last entry of the previous page. */
  readonly after?: Named | undefined;
  readonly limit: number;
}

export class OperatorIdentity {
  private readonly core: IdentityCore;
  private readonly accounts: Accounts;

  constructor(core: IdentityCore, accounts: Accounts) {
    this.core = core;
    this.accounts = accounts;
  }

  async find(kind: 'user' | 'project', nameOrId: string, db: Db = this.core.db) {
    const id = (await this.accounts.findId(db, kind, nameOrId)) ?? nameOrId;
    const row = await findRow(db, `identity_${kind}`, { id });
    const isDomain = row !== undefined && 'is_domain' in row && row.is_domain !== 0;
    return row === undefined || isDomain ? undefined : { id, name: row.name };
  }

  async get(kind: 'user' | 'project', nameOrId: string, db?: Db): Promise<Named> {
    const found = await this.find(kind, nameOrId, db);
    if (found !== undefined) return found;
    const list = kind === 'user' ? 'user list' : 'quota list';
    const message = `There is no ${kind} ${nameOrId}. Give its ID, or its name in the default domain: see \`pileus ${list}\``;
    throw new Failure('missing', `${kind}-missing`, message);
  }

  async ensureProject(name: string): Promise<Named> {
    return (
      (await this.find('project', name)) ??
      (await this.core.change(async (transaction) => {
        const project = { name, domainId: defaultDomainId };
        const found = await this.find('project', name, transaction);
        return found ?? { id: (await insertProject(this.core, transaction, project)).id, name };
      }))
    );
  }

  /** The projects of all domains, by name. */
  listProjects({ after, limit }: PageRequest): Promise<Named[]> {
    const all = this.core.db
      .selectFrom('identity_project')
      .select(['id', 'name'])
      .where('is_domain', '=', 0);
    const rest =
      after === undefined
        ? all
        : all.where((row) => row(row.refTuple('name', 'id'), '>', row.tuple(after.name, after.id)));
    return rest.orderBy('name').orderBy('id').limit(limit).execute();
  }

  async listUsers({ after, limit }: PageRequest): Promise<UserRoles[]> {
    const page = this.users().where('domain_id', '=', defaultDomainId);
    const rest = after === undefined ? page : page.where('name', '>', after.name);
    return await this.withRoles(await rest.orderBy('name').limit(limit).execute());
  }

  /** The users with a role that is assigned in the project, to them or to one of their groups. */
  async userIdsIn(projectId: string, limit: number): Promise<string[]> {
    const { db } = this.core;
    const actors = db
      .selectFrom('identity_assignment')
      .select('actor_id')
      .where('target_id', '=', projectId);
    const members = db
      .selectFrom('identity_membership')
      .select('user_id')
      .where('group_id', 'in', actors);
    const rows = await this.users()
      .where((row) => row.or([row('id', 'in', actors), row('id', 'in', members)]))
      .orderBy('name')
      .limit(limit)
      .execute();
    return rows.map(({ id }) => id);
  }

  /**
   * The user's default project, then the projects in which the user or one of its groups has a
   * role.
   */
  async projectIdsOf(userId: string): Promise<string[]> {
    const home = (await users.get(this.core.db, userId)).default_project_id;
    const assignments = await assignmentsOfUser(this.core.facts, userId);
    const assigned = assignments.filter((row) => row.target_type === 'project');
    return [...new Set([home ?? [], assigned.map((row) => row.target_id)].flat())];
  }

  async showUser(user: string): Promise<UserRoles> {
    const { id } = await this.get('user', user);
    const [shown] = await this.withRoles(await this.users().where('id', '=', id).execute());
    if (shown === undefined) throw notFound('user', user);
    return shown;
  }

  /** Creates the user without a role, a password or a key. */
  createUser(name: string, project: string | undefined): Promise<void> {
    return this.core.change(async (transaction) => {
      const home =
        project === undefined ? undefined : await this.get('project', project, transaction);
      const user = { name, domainId: defaultDomainId, defaultProjectId: home?.id };
      await insertUser(this.core, transaction, user);
    });
  }

  remove(user: string): Promise<void> {
    return this.core.change(async (transaction) => {
      const { id } = await this.get('user', user, transaction);
      await removeActor(transaction, 'user', id);
      await deleteRows(transaction, 'identity_user', { id });
    });
  }

  setEnabled(user: string, enabled: boolean): Promise<void> {
    return this.core.change(async (transaction) => {
      const { id } = await this.get('user', user, transaction);
      // An inactive user would otherwise stay disabled.
      const active = { enabled: 1, last_active_at_us: this.core.clock.latestUs() };
      await updateRows(transaction, 'identity_user', { id }, enabled ? active : { enabled: 0 });
      // Enabling the user again must not make old tokens valid.
      if (!enabled) await this.core.revokeUser(transaction, id);
    });
  }

  /** Replaces the user's own roles in the project: all, or those that `among` names. */
  setRole(
    user: string,
    project: string,
    role: string | undefined,
    among?: readonly string[],
  ): Promise<void> {
    return this.core.change(async (transaction) => {
      const assignment = {
        actor_type: 'user',
        actor_id: (await this.get('user', user, transaction)).id,
        target_type: 'project',
        target_id: (await this.get('project', project, transaction)).id,
        inherited: 0,
      } as const;
      if (among === undefined) await deleteRows(transaction, 'identity_assignment', assignment);
      for (const name of among ?? [])
        for (const { id } of await findRows(transaction, 'identity_role', { name }))
          await deleteRows(transaction, 'identity_assignment', { ...assignment, role_id: id });
      if (role === undefined) return;
      const roleId = await roleNamed(transaction, role);
      await insertRows(transaction, 'identity_assignment', { ...assignment, role_id: roleId });
    });
  }

  /** With `isExact`, a project of another domain is given by its ID. */
  async listKeys(user: string, isExact = false): Promise<UserKey[]> {
    const { id } = await this.get('user', user);
    const rows = await findRows(this.core.db, 'identity_credential', { user_id: id });
    return await this.describe(
      rows.filter(({ type }) => keyTypes.includes(type)),
      isExact,
    );
  }

  /**
   * The user's own roles. A project is given by its ID if it is of another domain, or passes the
   * role on.
   */
  async listRoles(user: string): Promise<UserRoles['projects']> {
    const rows = await this.assignmentsOf([(await this.get('user', user)).id]);
    return rows.map(({ name, role, target_id, domain_id, inherited }) => ({
      name: domain_id === defaultDomainId && inherited === 0 ? name : target_id,
      role,
    }));
  }

  async createKey(user: string, { sshKey, project, name, expiresAtMs }: NewKey) {
    const { core } = this;
    const expiresAtUs = expiresAtMs === undefined ? undefined : expiresAtMs * 1000;
    if (expiresAtUs !== undefined && expiresAtUs <= core.clock.nowUs())
      throw new Failure(
        'invalid',
        'bad-arguments',
        'The key would have expired. Give a later time',
      );
    const userId = (await this.get('user', user)).id;
    const home = project ?? (await users.get(core.db, userId)).default_project_id;
    const accessKey = sshKey && accessKeyOfSshKey(sshKey, userId);
    const id = home === null ? '' : (await this.get('project', home)).id;
    const now = { nowUs: core.clock.nowUs() };
    if ((await effectiveRoles(core.facts, userId, { type: 'project', id }, now)).length === 0) {
      const message = `${user} has no role in ${project ?? 'a project of its own'}, so the key would open nothing. Name another with --project, or see \`pileus user role --help\``;
      throw new Failure('conflict', 'no-role', message);
    }
    const pair = { ...newKeyPair(core.random), ...(accessKey && { accessKey }) };
    if (accessKey !== undefined) await refuseIamKey(core, pair);
    const row = await core.change((transaction) =>
      insertKeyPair(core, transaction, { userId, projectId: id }, pair, { name, expiresAtUs }),
    );
    const [key] = await this.describe([row]);
    assert(key !== undefined, 'a new key has a description');
    return { ...key, secret_key: pair.secretKey };
  }

  /** The user's access keys that have the given secrets. */
  async matchingKeys(user: string, secrets: readonly { accessKey: string; secret: string }[]) {
    const { id } = await this.get('user', user);
    const matching: string[] = [];
    for (const { accessKey, secret } of secrets) {
      const row = await findByAccessKey(this.core.db, accessKey);
      if (row?.user_id === id && keyPairOf(this.core, row)?.secretKey === secret)
        matching.push(accessKey);
    }
    return matching;
  }

  async setKey(user: string, change: KeyChange): Promise<void> {
    const { core } = this;
    const { accessKey, secret, project, name, expiresAtMs } = change;
    const pair = { accessKey, secretKey: secret ?? newKeyPair(core.random).secretKey };
    const expiresAtUs = expiresAtMs && expiresAtMs * 1000;
    await refuseIamKey(core, pair);
    await core.change(async (transaction) => {
      const userId = (await this.get('user', user, transaction)).id;
      const projectId = project && (await this.get('project', project, transaction)).id;
      const row = await findByAccessKey(transaction, accessKey);
      if (row?.user_id === userId)
        return await changeKeyPair(core, transaction, row, {
          secret,
          name,
          projectId,
          expiresAtUs,
        });
      if (row !== undefined) {
        const message = `The access key ${accessKey} is already in use in this cloud. Choose another`;
        throw new Failure('conflict', 'key-exists', message);
      }
      if (!projectId)
        throw new Failure('invalid', 'bad-arguments', `Give the project of the key ${accessKey}`);
      const options = { name, expiresAtUs: expiresAtUs ?? undefined };
      await insertKeyPair(core, transaction, { userId, projectId }, pair, options);
    });
  }

  deleteKey(user: string, accessKey: string): Promise<void> {
    return this.core.change(async (transaction) => {
      const { id, name } = await this.get('user', user, transaction);
      const row = await findByAccessKey(transaction, accessKey);
      if (row?.user_id !== id) {
        const message = `${name} has no such access key: see \`pileus user key list ${id}\``;
        throw new Failure('missing', 'key-missing', message);
      }
      await deleteRows(transaction, 'identity_credential', { id: row.id });
    });
  }

  /** Returns the key's owner, or undefined if Keystone does not have the key. */
  setKeySuspended(accessKey: string, isSuspended: boolean) {
    return this.core.change(async (transaction) => {
      const row = await findByAccessKey(transaction, accessKey);
      if (row === undefined) return undefined;
      await transaction
        .updateTable('identity_credential')
        .set({
          type: isSuspended ? suspendedKeyType : 'ec2',
          extra: withSuspender(row.extra, undefined),
        })
        .where('id', '=', row.id)
        .execute();
      const { name } = await this.get('user', row.user_id, transaction);
      return { user: name, projectId: row.project_id ?? '' };
    });
  }

  private async describe(rows: readonly CredentialRow[], isExact = false): Promise<UserKey[]> {
    const details = await describeKeys(this.core, rows);
    const keys: UserKey[] = [];
    for (const [at, row] of rows.entries()) {
      const [pair, detail] = [keyPairOf(this.core, row), details[at]];
      if (pair === undefined || detail === undefined) continue;
      const home = await findRow(this.core.db, 'identity_project', { id: row.project_id ?? '' });
      const project =
        (isExact && home?.domain_id !== defaultDomainId ? home?.id : home?.name) ?? '-';
      keys.push({ ...detail, access_key: pair.accessKey, project });
    }
    return keys;
  }

  private users() {
    return this.core.db.selectFrom('identity_user').select(['id', 'name', 'enabled']);
  }

  private assignmentsOf(ids: readonly string[]) {
    return this.core.db
      .selectFrom('identity_assignment')
      .innerJoin('identity_role', 'identity_role.id', 'identity_assignment.role_id')
      .innerJoin('identity_project', 'identity_project.id', 'identity_assignment.target_id')
      .select(['actor_id', 'identity_project.name as name', 'identity_role.name as role'])
      .select(['target_id', 'inherited', 'identity_project.domain_id'])
      .where('target_type', '=', 'project')
      .where('actor_id', 'in', ids)
      .orderBy('identity_project.name')
      .execute();
  }

  private async withRoles(users: readonly (Named & { enabled: number })[]): Promise<UserRoles[]> {
    if (users.length === 0) return [];
    const rows = await this.assignmentsOf(users.map(({ id }) => id));
    const held = Map.groupBy(rows, (row) => row.actor_id);
    return users.map(({ id, name, enabled }) => ({
      id,
      name,
      enabled: enabled === 1,
      projects: (held.get(id) ?? []).map((row) => ({ name: row.name, role: row.role })),
    }));
  }
}
