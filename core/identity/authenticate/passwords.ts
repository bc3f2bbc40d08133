/**
 * Password authentication with lockout and expiry. A hash is always computed, to hide the cause.
 */

import { isFailure, isRecent, messageOf } from '#common';
import { updateRows } from '#core/state';
import type { IdentityCore } from '../core.ts';
import type { Directories } from '../directory/directories.ts';
import type { Directory } from '../directory/directory.ts';
import { identityFailure } from '../failures.ts';
import { hasOption, isInactive } from '../resources/actors/user-options.ts';
import { passwordsOf } from '../resources/actors/user-passwords.ts';
import { cutoffOf } from '../rules/context.ts';
import type { PasswordRow, UserRow } from '../tables.ts';
import { findDomainBy, findUserBy, type Reference } from './references.ts';

const dayUs = 86_400 * 1e6;

export interface ProvenUser {
  readonly user: UserRow;
  /** Read before the password, so that a change during the check ends the login. */
  readonly cutoffUs: number;
}

export class PasswordAuthenticator {
  private readonly core: IdentityCore;
  private readonly directories: Directories;

  constructor(core: IdentityCore, directories: Directories) {
    this.core = core;
    this.directories = directories;
  }

  /** After a region join a name may refer to two users; the password selects the user. */
  async proveLogIn(reference: Reference, password: string): Promise<ProvenUser> {
    const { db, formerNames, passwords } = this.core;
    const formerReference = formerNames.resolve('user', reference);
    const former = formerReference && (await findUserBy(db, formerReference));
    if (former === undefined) return this.prove(reference, password);
    const [stored] = await passwordsOf(db, former.id);
    if (stored === undefined || (await passwords.verify(password, stored.hash, former.id)))
      return this.prove({ id: former.id }, password);
    try {
      return await this.prove(reference, password);
    } catch (error) {
      if (isFailure(error, 'denied') && !this.isLocked(former)) await this.countFailure(former);
      throw error;
    }
  }

  /** An expired password is accepted only for changing it. */
  async prove(
    reference: Reference,
    password: string,
    purpose: 'log in' | 'change it' = 'log in',
  ): Promise<ProvenUser> {
    const { core } = this;
    const user = await findUserBy(core.db, reference);
    const external = await this.findDirectory(user, reference);
    if (external !== undefined) {
      const proven = await this.proveElsewhere({ ...external, user }, reference, password, purpose);
      return { user: proven, cutoffUs: await cutoffOf(core.facts, proven.id) };
    }
    const cutoffUs = user === undefined ? 0 : await cutoffOf(core.facts, user.id);
    const [stored] = user === undefined ? [] : await passwordsOf(core.db, user.id);
    const locked = user !== undefined && this.isLocked(user);
    const account = JSON.stringify(reference);
    const right = await core.passwords.verify(password, locked ? undefined : stored?.hash, account);
    if (user === undefined || stored === undefined) throw identityFailure('unauthorized');
    if (!right) {
      if (!locked) await this.countFailure(user);
      throw identityFailure('unauthorized');
    }
    if (user.enabled === 0 || isInactive(core, user)) throw identityFailure('unauthorized');
    if (purpose === 'log in' && this.isExpired(user, stored))
      throw identityFailure('password-expired', { user: user.id });
    await this.renewDated(stored, password);
    return { user, cutoffUs };
  }

  /** The LDAP directory of the user's domain, even if the user is unknown. */
  private async findDirectory(user: UserRow | undefined, reference: Reference) {
    const domainId =
      user?.domain_id ?? (reference.domain && (await findDomainBy(this.core.db, reference.domain)));
    const directory = domainId === undefined ? undefined : await this.directories.of(domainId);
    return domainId === undefined || directory === undefined ? undefined : { domainId, directory };
  }

  private async proveElsewhere(
    where: {
      readonly domainId: string;
      readonly directory: Directory;
      readonly user: UserRow | undefined;
    },
    reference: Reference,
    password: string,
    purpose: 'log in' | 'change it',
  ): Promise<UserRow> {
    const { domainId, directory, user } = where;
    if (purpose === 'change it') await this.directories.refuseWrite(domainId);
    if (user !== undefined && this.isLocked(user)) throw identityFailure('unauthorized');
    const proven = await this.directories.prove(domainId, directory, reference, password);
    if (proven !== undefined && proven.enabled === 1) return proven;
    if (proven === undefined && user !== undefined) await this.countFailure(user);
    throw identityFailure('unauthorized');
  }

  async hasExpired(user: UserRow): Promise<boolean> {
    const [stored] = await passwordsOf(this.core.db, user.id);
    return stored !== undefined && this.isExpired(user, stored);
  }

  private isExpired(user: UserRow, stored: PasswordRow): boolean {
    if (stored.expires_at_us === null || hasOption(user, 'ignore_password_expiry')) return false;
    return stored.expires_at_us <= this.core.clock.earliestUs();
  }

  isLocked(user: UserRow): boolean {
    const { lockoutFailuresMax, lockoutDurationS } = this.core.settings;
    if (lockoutFailuresMax === 0 || user.failed_count < lockoutFailuresMax) return false;
    if (hasOption(user, 'ignore_lockout_failure_attempts')) return false;
    return isRecent(this.core.clock, user.failed_at_us ?? 0, lockoutDurationS * 1e6);
  }

  async countFailure(user: UserRow): Promise<void> {
    const { lockoutFailuresMax: max } = this.core.settings;
    // With lockout disabled the count is unused, so a wrong guess must not cost a write.
    if (max === 0) return;
    const over = user.failed_count >= max;
    await this.core.db
      .updateTable('identity_user')
      .set((set) => ({
        // The count restarts when a lockout has expired.
        failed_count: over ? 1 : set('failed_count', '+', 1),
        failed_at_us: this.core.clock.latestUs(),
      }))
      .where('id', '=', user.id)
      .execute();
  }

  /** Call only after all factors, or repeating the password would reset the passcode failures. */
  async noteSuccess(user: UserRow): Promise<void> {
    const nowUs = this.core.clock.latestUs();
    const today = Math.floor(nowUs / dayUs);
    const seen = Math.floor((user.last_active_at_us ?? 0) / dayUs);
    const active = this.core.settings.inactiveDaysMax > 0 && seen !== today;
    if (user.failed_count === 0 && !active) return;
    await updateRows(
      this.core.db,
      'identity_user',
      { id: user.id },
      {
        failed_count: 0,
        failed_at_us: null,
        ...(active ? { last_active_at_us: nowUs } : {}),
      },
    );
  }

  /** Rehashes with the current cost while the plain password is available. */
  private async renewDated(stored: PasswordRow, password: string): Promise<void> {
    if (!this.core.passwords.isDated(stored.hash)) return;
    try {
      const hash = await this.core.passwords.hash(password);
      await updateRows(
        this.core.db,
        'identity_password',
        { id: stored.id, hash: stored.hash },
        { hash },
      );
    } catch (error) {
      // The login succeeded and the old hash still works; the next login retries.
      this.core.log.warn(
        { reason: messageOf(error) },
        'cannot upgrade a password hash; the next login tries again',
      );
    }
  }
}
