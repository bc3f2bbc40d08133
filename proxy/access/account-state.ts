/** Loads what `decide` must know about the project of an account that is not the caller's. */
import { isProjectId } from '../authenticator.ts';
import { type Caller, isOwnAccount, isReseller, projectOf } from './caller.ts';
import { namesAreDefault } from './entries.ts';
import { isProjectDisabled, type ProjectDirectory } from './project-state.ts';

/** Adds the account to the caller's `accountStates`, once for each request. */
export async function loadAccountState(
  caller: Caller,
  account: string,
  directory: ProjectDirectory,
): Promise<void> {
  const { accountStates } = caller;
  if (accountStates === undefined || accountStates.has(account)) return;
  // A project's own credentials end with the project.
  if (isOwnAccount(caller, account) || isReseller(caller)) return;
  // S3's rules have only the default reseller prefix, but S3 reaches the containers of any prefix.
  const id = projectOf(caller, account) ?? account.slice(account.lastIndexOf('_') + 1);
  accountStates.set(account, {
    isDisabled: await isProjectDisabled(directory, id),
    isNameless: await isNameless(caller, id, directory),
  });
}

/** As in Swift, names match only in the ACLs of an account that is in the default domain. */
async function isNameless(caller: Caller, id: string, directory: ProjectDirectory) {
  const user = caller.identity?.parent ?? caller.identity;
  // An IAM user's name matches only with its project's ID, so no domain has a namesake.
  if (user === undefined || user.policies !== undefined || !namesAreDefault(caller)) return false;
  const owner = await directory.findOwner?.({ id });
  return owner ? (owner.domainId ?? 'default') !== 'default' : isProjectId(id);
}
