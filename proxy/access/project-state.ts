/** Whether a project still admits anybody to its buckets and volume exports. */
import { type Authenticator, accountOf, isProjectId } from '../authenticator.ts';
import { decide } from './decide.ts';
import type { Decision } from './decision.ts';

export type ProjectDirectory = Pick<Authenticator, 'isProjectOpen' | 'findOwner'>;

/**
 * Also true once the project is deleted. A reseller may create an account that never was a
 * project's.
 */
export async function isProjectDisabled(directory: ProjectDirectory, id: string): Promise<boolean> {
  if (await directory.isProjectOpen(id)) return false;
  return isProjectId(id) || (await directory.findOwner?.({ id })) !== undefined;
}

/** For a client that has presented the secret of an export of one of the project's volumes. */
export async function decideExport(directory: ProjectDirectory, id: string): Promise<Decision> {
  const account = accountOf(id);
  const state = { isDisabled: await isProjectDisabled(directory, id), isNameless: false };
  const caller = {
    identity: undefined,
    referer: undefined,
    grant: { account, isExport: true },
    accountStates: new Map([[account, state]]),
  };
  const principal = { api: 'volume', caller, conditions: () => () => undefined } as const;
  return decide(principal, 'volume:Connect', { account });
}
