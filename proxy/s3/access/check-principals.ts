/**
 * Rejects a new Deny or grant whose principal matches nobody. Of another project's users and roles
 * only the form is checked, because the answer must not reveal which exist.
 */
import { policyNames } from '../../access/names/named-documents.ts';
import { type Authenticator, accountOf } from '../../authenticator.ts';
import type { IamStore } from '../iam/store.ts';
import { accountOfArn, withProjectId } from './account-number.ts';
import { malformedPolicy } from './check-statement.ts';
import type { Statement } from './policy-types.ts';

export interface Directory {
  readonly bindsNames: boolean;
  /** Undefined if IAM is disabled. */
  readonly iam: Pick<IamStore, 'users' | 'roles' | 'findNumbered'> | undefined;
  hasProject(id: string): Promise<boolean>;
  /** Whether a Keystone user of this name has a role in the project. */
  hasUser(projectId: string, name: string): Promise<boolean>;
}

/** `project` owns the policy. */
export async function checkDeniedPrincipals(
  statements: readonly Statement[],
  project: string,
  directory: Directory,
): Promise<void> {
  const sets = statements.flatMap(({ allows, principals }) =>
    allows || principals === undefined || principals.inverted ? [] : [principals],
  );
  for (const id of new Set(sets.flatMap(({ canonical }) => canonical)))
    if (!(await directory.hasProject(id))) throw nobody(id, 'Use the ID of a project.');
  for (const name of new Set(sets.flatMap(({ aws }) => aws))) {
    const remedy = name === '*' ? undefined : await remedyFor(name, project, directory);
    if (remedy !== undefined) throw nobody(name, remedy);
  }
}

/** A name is bound now, so it would never grant anything. The replaced policy's names may stay. */
export async function checkGrantees(
  { text, replaces }: { readonly text: string; readonly replaces: string },
  project: string,
  directory: Directory,
): Promise<void> {
  if (!directory.bindsNames) return;
  const kept = new Set(policyNames.namesIn(replaces));
  for (const name of new Set(policyNames.namesIn(text))) {
    if (kept.has(name) || accountOfArn(withProjectId(name, [project])) !== project) continue;
    const remedy = await remedyFor(name, project, directory);
    if (remedy !== undefined) throw nobody(name, remedy, 'naming it');
  }
}

const nobody = (name: string, remedy: string, what = 'the Deny') =>
  malformedPolicy(
    `Invalid principal in policy: ${JSON.stringify(name.slice(0, 256))} matches nobody, so ${what} would have no effect. ${remedy}`,
  );

const ofAccount = /^(?:([\w-]+)|arn:aws[a-z-]*:iam::([\w-]+):root|arn:aws:iam:::user\/([\w-]+))$/;
const ofEntity =
  /^arn:aws:(?:iam::([\w-]+):(user|role)\/([^*?]+)|sts::([\w-]+):assumed-role\/([\w+=,.@-]+)\/[\w+=,.@-]{2,64})$/;

async function remedyFor(name: string, own: string, directory: Directory) {
  const findProject = async (account: string): Promise<string | undefined> => {
    const id = (await directory.iam?.findNumbered(account)) ?? withProjectId(account, [own]);
    return id === own || (await directory.hasProject(id)) ? id : undefined;
  };
  const forms = `Use a project ID, or an ARN without wildcards such as arn:aws:iam::${own}:user/NAME.`;
  const [, word, root, canonical] = ofAccount.exec(name) ?? [];
  if (canonical !== undefined) return (await directory.hasProject(canonical)) ? undefined : forms;
  const account = word ?? root;
  if (account !== undefined) return (await findProject(account)) === undefined ? forms : undefined;
  const [, ofIam, kind, path = '', ofSts, assumed] = ofEntity.exec(name) ?? [];
  const project = await findProject(ofIam ?? ofSts ?? '');
  if (project === undefined) return forms;
  if (project !== own) return undefined;
  const entities = kind === 'user' ? directory.iam?.users : directory.iam?.roles;
  const last = assumed ?? path.slice(path.lastIndexOf('/') + 1);
  const entity = await entities?.find(accountOf(own), last);
  if (entity?.name === last && (assumed !== undefined || entity.path + last === `/${path}`))
    return undefined;
  if (kind === 'user' && (await directory.hasUser(own, path))) return undefined;
  if (entity === undefined) return `Create the ${kind ?? 'role'} first, or correct the name.`;
  return `Use arn:aws:iam::${own}:${kind ?? 'role'}${entity.path}${entity.name}.`;
}

export function directoryOf(
  authenticator: Pick<Authenticator, 'findOwner' | 'hasUser' | 'names'>,
  iam: Directory['iam'],
): Directory {
  return {
    iam,
    bindsNames: authenticator.names !== undefined,
    // Without a project directory, every ID is accepted.
    hasProject: async (id) =>
      id !== '' &&
      (authenticator.findOwner === undefined ||
        (await authenticator.findOwner({ id })) !== undefined),
    hasUser: async (projectId, name) => (await authenticator.hasUser?.(projectId, name)) === true,
  };
}
