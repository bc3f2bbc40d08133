/** Users and projects of the default domain by name, for operator commands and Swift TempAuth. */

import { Failure, isFailure } from '#common';
import { deleteRows, findRow, insertRows, updateRows } from '#core/state';
import type { Authenticator, IssuedToken } from './authenticate/authenticator.ts';
import { hashFirstPassword } from './bootstrap.ts';
import type { Db, IdentityCore, Tx } from './core.ts';
import { badRequest, notFound } from './failures.ts';
import { passwordsOf, setPassword } from './resources/actors/user-passwords.ts';
import { insertUser } from './resources/actors/users.ts';
import { findByAccessKey, insertKeyPair, newKeyPair } from './resources/credentials/credentials.ts';
import { defaultDomainId } from './resources/projects/domain-rows.ts';
import { insertProject } from './resources/projects/project-rows.ts';
import { users } from './resources/rows.ts';
import type { KeyPair } from './rules/s3-keys.ts';

export interface NewAccount {
  /** Created if it does not exist. */
  readonly project: string;
  readonly name: string;
  readonly password: string;
  /** Defaults to `member`. */
  readonly role?: string;
  readonly s3?: boolean;
}

export interface Account {
  readonly userId: string;
  readonly userName: string;
  readonly projectId: string;
  readonly projectName: string;
  readonly role: string;
  readonly s3: KeyPair | undefined;
}

export class Accounts {
  private readonly core: IdentityCore;
  private readonly authenticator: Authenticator;

  /** Caches the last `hasPassword`, which runs for the same user after each change. */
  private compared:
    | { readonly hash: string | undefined; readonly password: string; readonly isSame: boolean }
    | undefined;

  constructor(core: IdentityCore, authenticator: Authenticator) {
    this.core = core;
    this.authenticator = authenticator;
  }

  /** TempAuth login by `project:user` in the default domain; undefined for bad credentials. */
  async logIn(projectUser: string, password: string): Promise<IssuedToken | undefined> {
    const colon = projectUser.indexOf(':');
    const domain = { id: defaultDomainId };
    const name = projectUser.slice(colon + 1);
    // The password is hashed even without a project, so every rejection takes equally long.
    const project = { name: colon < 0 ? '' : projectUser.slice(0, colon), domain };
    try {
      return await this.authenticator.logIn(
        [{ method: 'password', user: { name, domain }, password }],
        { kind: 'project', project },
      );
    } catch (error) {
      if (isFailure(error, 'denied')) return undefined;
      throw error;
    }
  }

  async create(account: NewAccount): Promise<Account> {
    const passwordHash = await this.core.passwords.hash(account.password);
    const pair = account.s3 === true ? newKeyPair(this.core.random) : undefined;
    const role = account.role ?? 'member';
    return this.core.change(async (transaction) => {
      const roleId = await roleNamed(transaction, role);
      const projectId =
        (await this.findId(transaction, 'project', account.project)) ??
        (
          await insertProject(this.core, transaction, {
            name: account.project,
            domainId: defaultDomainId,
          })
        ).id;
      const user = await insertUser(this.core, transaction, {
        name: account.name,
        domainId: defaultDomainId,
        passwordHash,
        defaultProjectId: projectId,
      });
      await insertRows(transaction, 'identity_assignment', {
        actor_type: 'user',
        actor_id: user.id,
        target_type: 'project',
        target_id: projectId,
        role_id: roleId,
        inherited: 0,
      });
      if (pair !== undefined)
        await insertKeyPair(this.core, transaction, { userId: user.id, projectId }, pair);
      return {
        userId: user.id,
        userName: user.name,
        projectId,
        projectName: account.project,
        role,
        s3: pair,
      };
    });
  }

  async createS3Key(project: string, userName: string): Promise<KeyPair> {
    const pair = newKeyPair(this.core.random);
    await this.core.change(async (transaction) => {
      const projectId = await this.findId(transaction, 'project', project);
      if (projectId === undefined) throw notFound('project', project);
      const userId = await this.getUserId(transaction, userName);
      await insertKeyPair(this.core, transaction, { userId, projectId }, pair);
    });
    return pair;
  }

  /** The new key has the old key's owner, or the named owner if the old key was deleted. */
  async replaceS3Key(
    project: string,
    userName: string,
    accessKey: string,
    pair: KeyPair = newKeyPair(this.core.random),
  ): Promise<KeyPair> {
    await this.core.change(async (transaction) => {
      const old = await findByAccessKey(transaction, accessKey);
      const projectId = old?.project_id ?? (await this.findId(transaction, 'project', project));
      if (projectId === undefined) throw notFound('project', project);
      const userId = old?.user_id ?? (await this.getUserId(transaction, userName));
      // An interrupted replacement may have left the new key already.
      for (const one of [old, await findByAccessKey(transaction, pair.accessKey)])
        if (one?.user_id === userId)
          await deleteRows(transaction, 'identity_credential', { id: one.id });
      await insertKeyPair(this.core, transaction, { userId, projectId }, pair);
    });
    return pair;
  }

  /** Does nothing if the user has been renamed already. */
  async rename(userName: string, name: string): Promise<void> {
    await this.core.change(async (transaction) => {
      const id = await this.findId(transaction, 'user', userName);
      const holder = await this.findId(transaction, 'user', name);
      if (holder !== undefined && (id === undefined || id === holder)) return;
      if (id === undefined) throw notFound('user', userName);
      if (holder !== undefined)
        throw new Failure('conflict', 'user-exists', `User ${name} exists. Choose another name`);
      await updateRows(transaction, 'identity_user', { id }, { name });
    });
  }

  async hashFirstPassword(password: string): Promise<void> {
    const hash = await hashFirstPassword(this.core, password);
    if (hash !== undefined) this.compared = { hash, password, isSame: true };
  }

  /** Not a login: a wrong password does not count towards lockout. */
  async hasPassword(userName: string, password: string): Promise<boolean> {
    const userId = await this.findId(this.core.db, 'user', userName);
    const [current] = userId === undefined ? [] : await passwordsOf(this.core.db, userId);
    const hash = current?.hash;
    const known = this.compared;
    if (known !== undefined && known.hash === hash && known.password === password)
      return known.isSame;
    const isSame = await this.core.passwords.verify(password, hash);
    this.compared = { hash, password, isSame };
    return isSame;
  }

  /** Also clears a lockout, which a user who forgot the password has probably caused. */
  async setPassword(userName: string, password: string): Promise<void> {
    const hash = await this.core.passwords.hash(password);
    await this.core.change(async (transaction) => {
      const user = await users.get(transaction, await this.getUserId(transaction, userName));
      await setPassword(this.core, transaction, user, hash);
      await updateRows(
        transaction,
        'identity_user',
        { id: user.id },
        { failed_count: 0, failed_at_us: null },
      );
      await this.core.revokeUser(transaction, user.id);
    });
  }

  /** In a joined region, a former name takes precedence. */
  async findId(db: Db, kind: 'user' | 'project', name: string): Promise<string | undefined> {
    const named = db
      .selectFrom(`identity_${kind}`)
      .select('id')
      .where('domain_id', '=', defaultDomainId);
    const formerId = this.core.formerNames.find(kind, name);
    if (formerId !== undefined && (await named.where('id', '=', formerId).executeTakeFirst()))
      return formerId;
    return (await named.where('name', '=', name).executeTakeFirst())?.id;
  }

  private async getUserId(db: Db, name: string): Promise<string> {
    const id = await this.findId(db, 'user', name);
    if (id === undefined) throw notFound('user', name);
    return id;
  }
}

export async function roleNamed(transaction: Tx, name: string): Promise<string> {
  const row = await findRow(transaction, 'identity_role', { name, domain_id: '' }, ['id']);
  if (row === undefined)
    throw badRequest(`There is no role ${name}. List the roles with: openstack role list`);
  return row.id;
}
