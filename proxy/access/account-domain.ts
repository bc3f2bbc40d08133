/** As in Swift, names match only in the ACLs of an account that is in the default domain. */
import { type Authenticator, isProjectId } from '../authenticator.ts';
import { type Caller, isOwnAccount, projectOf } from './caller.ts';
import { namesAreDefault } from './entries.ts';

/** Adds the account to the caller's `namelessAccounts`, if it is one. */
export async function loadAccountDomain(
  caller: Caller,
  account: string,
  directory: Pick<Authenticator, 'findOwner'>,
): Promise<void> {
  const user = caller.identity?.parent ?? caller.identity;
  // An IAM user's name matches only with its project's ID, so no domain has a namesake.
  if (user === undefined || user.policies !== undefined) return;
  if (!namesAreDefault(caller) || isOwnAccount(caller, account)) return;
  // S3's rules have only the default reseller prefix, but it reaches the containers of any.
  const id = projectOf(caller, account) ?? account.slice(account.lastIndexOf('_') + 1);
  const owner = await directory.findOwner?.({ id });
  // A deleted project may have been in any domain.
  const isNameless = owner ? (owner.domainId ?? 'default') !== 'default' : isProjectId(id);
  if (isNameless) caller.namelessAccounts?.add(account);
}
