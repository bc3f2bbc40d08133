/** Stored passwords: setting one, the password history, and the rules for new passwords. */

import { isInFuture, randomUuid } from '#common';
import { insertRows } from '#core/state';
import type { Db, IdentityCore, Tx } from '../../core.ts';
import { identityFailure } from '../../failures.ts';
import type { PasswordRow, UserRow } from '../../tables.ts';
import { hasOption } from './user-options.ts';

const dayUs = 86_400 * 1e6;

/** Newest first: the first password is in force. */
export const passwordsOf = (db: Db, userId: string): Promise<PasswordRow[]> =>
  db
    .selectFrom('identity_password')
    .selectAll()
    .where('user_id', '=', userId)
    .orderBy('created_at_us', 'desc')
    .execute();

/** Rejects a password that does not match the configured regular expression. */
export function refuseWeak(core: IdentityCore, password: string): void {
  const { passwordRegex, passwordRegexDescription } = core.settings;
  if (passwordRegex.regExp?.test(password) === true) return;
  throw identityFailure('password-weak', { detail: passwordRegexDescription });
}

export async function refuseOwnChange(
  core: IdentityCore,
  user: UserRow,
  password: string,
): Promise<void> {
  if (hasOption(user, 'lock_password')) throw identityFailure('password-locked');
  const known = await passwordsOf(core.db, user.id);
  const [current] = known;
  const { passwordMinimumAgeDays: days, passwordsUniqueLast: count } = core.settings;
  if (current?.self_service === 1 && !isInFuture(core.clock, current.created_at_us)) {
    const leftUs = current.created_at_us + days * dayUs - core.clock.latestUs();
    if (leftUs > 0)
      throw identityFailure('password-young', { days, left: Math.floor(leftUs / dayUs) });
  }
  for (const earlier of known.slice(0, count)) {
    if (await core.passwords.verify(password, earlier.hash))
      throw identityFailure('password-used', { count });
  }
}

/** Retains as many old passwords as the history rule needs. */
export async function setPassword(
  core: IdentityCore,
  transaction: Tx,
  user: Pick<UserRow, 'id' | 'options'>,
  hash: string,
  chosenBy: 'user' | 'administrator' = 'administrator',
): Promise<void> {
  const nowUs = core.clock.latestUs();
  const known = await passwordsOf(transaction, user.id);
  const dropped = known.slice(core.settings.passwordsUniqueLast).map((row) => row.id);
  if (dropped.length > 0)
    await transaction.deleteFrom('identity_password').where('id', 'in', dropped).execute();
  await insertRows(transaction, 'identity_password', {
    id: randomUuid(core.random),
    user_id: user.id,
    hash,
    // Times must increase strictly, because the newest password is the one in force.
    created_at_us: Math.max(nowUs, (known[0]?.created_at_us ?? 0) + 1),
    expires_at_us: expiryOf(core, user, chosenBy, nowUs),
    self_service: chosenBy === 'user' ? 1 : 0,
  });
}

function expiryOf(
  core: IdentityCore,
  user: Pick<UserRow, 'options'>,
  chosenBy: 'user' | 'administrator',
  nowUs: number,
): number | null {
  const { passwordChangeOnFirstUse, passwordExpiresDays: days } = core.settings;
  const mustChange =
    chosenBy === 'administrator' &&
    passwordChangeOnFirstUse &&
    !hasOption(user, 'ignore_change_password_upon_first_use');
  if (mustChange) return nowUs;
  if (days === 0 || hasOption(user, 'ignore_password_expiry')) return null;
  return Math.floor((nowUs + days * dayUs) / 1e6) * 1e6;
}
