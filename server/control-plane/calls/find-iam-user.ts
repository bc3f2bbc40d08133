/** Finds an IAM user by what an operator types: its name, PROJECT:NAME, or its ID. */

import { Failure, inParallel } from '#common';
import type { Identity, Named } from '#core/identity';
import type { IamUserState } from '#proxy';
import { accountOf } from '#proxy/authenticator';
import type { ObjectStore } from '../../interfaces/storage-calls.ts';

export type FoundIamUser = IamUserState & { readonly project: Named };

interface Parts {
  readonly identity: Pick<Identity, 'operator'>;
  readonly objects: Pick<ObjectStore, 'iamUsers'>;
}

export const projectsPageMax = 500;
const readsInFlightMax = 16;

/**
 * Undefined also if a Keystone user has that name. Without a project, the search reads every
 * project.
 */
export async function findIamUser(
  { identity: { operator }, objects: { iamUsers } }: Parts,
  reference: string,
): Promise<FoundIamUser | undefined> {
  if ((await operator.find('user', reference)) !== undefined) return undefined;
  const [, scope, name = reference] = /^(.+):([^:]+)$/s.exec(reference) ?? [];
  const found: FoundIamUser[] = [];
  const search = async (project: Named) => {
    const account = accountOf(project.id);
    const user = /^AIDA[A-Z2-7]{16}$/.test(name)
      ? (await iamUsers.list(account)).find((one) => [one.id, one.name].includes(name))
      : await iamUsers.find({ account, name });
    if (user !== undefined) found.push({ ...user, project });
  };
  if (scope !== undefined) await search(await operator.get('project', scope));
  else
    for (let page: readonly Named[] = []; ;) {
      page = await operator.listProjects({ after: page.at(-1), limit: projectsPageMax });
      await inParallel(page, readsInFlightMax, search);
      if (page.length < projectsPageMax) break;
    }
  const [user, other] = found;
  if (user === undefined || other === undefined) return user;
  const message = `Several projects have an IAM user ${name}. Name one, as in ${user.project.name}:${name} or ${other.project.name}:${name}`;
  throw new Failure('conflict', 'user-ambiguous', message);
}
