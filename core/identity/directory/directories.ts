/**
 * Domains with `identity.driver` set to `ldap`. Their users get local shadow rows, with an ID
 * derived from the domain and the LDAP ID, so that they can hold roles. Passwords stay in LDAP.
 */
import { createHash } from 'node:crypto';
import { deleteRows, findRow, insertRows } from '#core/state';
import type { Reference } from '../authenticate/references.ts';
import type { Db, IdentityCore, Tx } from '../core.ts';
import { forbidden } from '../failures.ts';
import { configOf } from '../resources/projects/domain-config.ts';
import { configDefaults } from '../resources/projects/domain-config-options.ts';
import { users } from '../resources/rows.ts';
import type { UserRow } from '../tables.ts';
import { Directory, type DirectoryGroup } from './directory.ts';
import type { DirectoryUser } from './entries.ts';

// The minimum interval between LDAP searches for listings.
const freshMs = 5_000;
const batchRows = 500;

const extraOf = ({ email, description }: DirectoryUser): string =>
  JSON.stringify({
    ...(email === undefined ? {} : { email }),
    ...(description === undefined ? {} : { description }),
  });

const isAs = (row: UserRow | undefined, entry: DirectoryUser): boolean =>
  row?.name === entry.name && row.extra === extraOf(entry) && (row.enabled === 1) === entry.enabled;

const idOf = (domainId: string, kind: 'user' | 'group', externalId: string): string =>
  createHash('sha256')
    .update(JSON.stringify([domainId, kind, externalId]))
    .digest('hex');

export class Directories {
  private readonly core: IdentityCore;
  private readonly seenAtMs = new Map<string, number>();
  private readonly refreshing = new Map<string, Promise<void>>();

  constructor(core: IdentityCore) {
    this.core = core;
  }

  /** Undefined for a domain with local users. */
  async of(domainId: string, db: Db = this.core.db): Promise<Directory | undefined> {
    const config = await configOf(this.core, db, domainId);
    if (config.identity?.driver !== 'ldap') return undefined;
    return new Directory(config, configDefaults(this.core.settings.listMax));
  }

  async refuseWrite(domainId: string, db: Db = this.core.db): Promise<void> {
    if ((await this.of(domainId, db)) !== undefined)
      throw forbidden('LDAP does not support write operations');
  }

  /** Returns the user's shadow row; undefined if LDAP rejects the password. */
  async prove(
    domainId: string,
    directory: Directory,
    reference: Reference,
    password: string,
  ): Promise<UserRow | undefined> {
    const entry = await this.entryOf(directory, reference);
    if (entry === undefined || !(await directory.proves(entry, password))) return undefined;
    const groups = await directory.groupsOf(entry);
    return this.core.change(async (transaction) => {
      const row = await this.copy(transaction, domainId, entry);
      await copyGroups(transaction, domainId, row, groups);
      return row;
    });
  }

  /** Copies all users of the domain, and disables those that LDAP no longer has. */
  async refresh(domainId: string): Promise<void> {
    const seenMs = this.seenAtMs.get(domainId) ?? Number.NEGATIVE_INFINITY;
    if (this.core.clock.monotonicMs() - seenMs < freshMs) return;
    const copying = this.refreshing.getOrInsertComputed(domainId, () =>
      this.copyAll(domainId).finally(() => this.refreshing.delete(domainId)),
    );
    await copying;
  }

  private async copyAll(domainId: string): Promise<void> {
    const directory = await this.of(domainId);
    if (directory === undefined) return;
    const { users: entries, isWhole } = await directory.list();
    const before = new Map((await this.copied(domainId)).map((row) => [row.id, row]));
    const ids = entries.map(({ externalId }) => idOf(domainId, 'user', externalId));
    // Ambiguous names are skipped, as at login.
    const known = Map.groupBy(entries, ({ name }) => name.toLowerCase());
    const changed = entries.filter(
      (entry, at) =>
        known.get(entry.name.toLowerCase())?.length === 1 &&
        !isAs(before.get(ids[at] ?? ''), entry),
    );
    const there = new Set(ids);
    // After an incomplete search, a missing user may still exist.
    const removed = isWhole
      ? [...before.values()].filter(({ id, enabled }) => enabled === 1 && !there.has(id))
      : [];
    // Batches keep other changes from waiting long.
    for (let at = 0; at < changed.length; at += batchRows)
      await this.core.change(async (transaction) => {
        for (const entry of changed.slice(at, at + batchRows))
          await this.copy(transaction, domainId, entry);
      });
    for (let at = 0; at < removed.length; at += batchRows)
      await this.core.change(async (transaction) => {
        for (const row of removed.slice(at, at + batchRows)) {
          await users.update(transaction, { ...row, enabled: 0 }, row.name);
          await this.core.revokeUser(transaction, row.id);
        }
      });
    this.seenAtMs.set(domainId, this.core.clock.monotonicMs());
  }

  private copied(domainId: string): Promise<UserRow[]> {
    return this.core.db
      .selectFrom('identity_directory_user')
      .innerJoin('identity_user', 'identity_user.id', 'identity_directory_user.user_id')
      .selectAll('identity_user')
      .where('domain_id', '=', domainId)
      .execute();
  }

  private async entryOf(
    directory: Directory,
    reference: Reference,
  ): Promise<DirectoryUser | undefined> {
    if (reference.id === undefined) return directory.findByName(reference.name ?? '');
    const row = await findRow(this.core.db, 'identity_directory_user', { user_id: reference.id }, [
      'external_id',
    ]);
    return row && directory.findById(row.external_id);
  }

  private async copy(transaction: Tx, domainId: string, entry: DirectoryUser): Promise<UserRow> {
    const id = idOf(domainId, 'user', entry.externalId);
    const before = await users.find(transaction, id);
    const extra = extraOf(entry);
    const enabled = entry.enabled ? 1 : 0;
    const row: UserRow = {
      ...(before ?? {
        id,
        domain_id: domainId,
        default_project_id: null,
        created_at_us: this.core.clock.nowUs(),
        options: '{}',
        failed_count: 0,
        failed_at_us: null,
        last_active_at_us: null,
      }),
      name: entry.name,
      enabled,
      extra,
    };
    if (before === undefined) {
      await users.insert(transaction, row, row.name);
      await insertRows(transaction, 'identity_directory_user', {
        user_id: id,
        external_id: entry.externalId,
      });
    } else await users.update(transaction, row, row.name);
    if (before?.enabled === 1 && enabled === 0) await this.core.revokeUser(transaction, id);
    return row;
  }
}

async function copyGroups(
  transaction: Tx,
  domainId: string,
  user: UserRow,
  groups: readonly DirectoryGroup[],
): Promise<void> {
  await deleteRows(transaction, 'identity_membership', { user_id: user.id });
  for (const { externalId, name, description } of groups) {
    const id = idOf(domainId, 'group', externalId);
    const row = { id, domain_id: domainId, name, description: description ?? '', extra: '{}' };
    await transaction
      .insertInto('identity_group')
      .values(row)
      .onConflict((conflict) =>
        conflict.column('id').doUpdateSet({ name, description: row.description }),
      )
      .execute();
    await insertRows(transaction, 'identity_membership', { user_id: user.id, group_id: id });
  }
}
