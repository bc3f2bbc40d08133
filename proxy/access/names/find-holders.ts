/** Finds who has a name now. */
import type { Records } from '#objects';
import { type Authenticator, accountOf, isProjectId } from '../../authenticator.ts';
import { withProjectId } from '../../s3/access/account-number.ts';
import { IamStore } from '../../s3/iam/store.ts';

export interface NameSources {
  readonly objects: { readonly records: Records };
  readonly authenticator: Pick<Authenticator, 'names' | 'findUser'>;
}

/** Returns the holders' IDs. `own` is the project of the document that has the name. */
export type FindHolders = (sources: NameSources, name: string, own: string) => Promise<string[]>;

/** The role of a web identity has a colon in its name. It is not stored, and has no ID. */
const namedArn =
  /^arn:aws:(?:iam::([\w-]+):(?:user\/(.+)|role\/([^:]+))|sts::([\w-]+):assumed-role\/([^:/]+)\/.+)$/s;

export const isNamedArn = (text: string): boolean => namedArn.test(text);

export const findArnHolders: FindHolders = async ({ objects, authenticator }, arn, own) => {
  const [, ofIam, user, role, ofSts, assumed] = namedArn.exec(arn) ?? [];
  const store = new IamStore(objects.records);
  const number = ofIam ?? ofSts ?? '';
  const project = (await store.findNumbered(number)) ?? withProjectId(number, [own]);
  const path = user ?? role ?? assumed ?? '';
  const name = path.slice(path.lastIndexOf('/') + 1);
  const entity = await findEntity(store, user === undefined ? 'roles' : 'users', project, name);
  const hasPath = assumed !== undefined || `${entity?.path}${name}` === `/${path}`;
  const ids = entity !== undefined && hasPath ? [entity.id] : [];
  if (user === undefined) return ids;
  const namesakes = (await authenticator.names?.find('user', user)) ?? [];
  for (const { id } of namesakes) if (await authenticator.findUser?.(id, project)) ids.push(id);
  // The user may be disabled, or get its role in the project later.
  return ids.length > 0 ? ids : namesakes.map(({ id }) => id);
};

/** `name` is a project's name, or `PROJECT:USER` for a user's name. */
export const findAclHolders: FindHolders = async ({ objects, authenticator }, name, own) => {
  const cut = name.indexOf(':');
  const [project, last] = [name.slice(0, Math.max(cut, 0)), name.slice(cut + 1)];
  const namesakes = (await authenticator.names?.find(cut < 0 ? 'project' : 'user', last)) ?? [];
  const ids = namesakes.filter(({ domainId }) => domainId === 'default').map(({ id }) => id);
  if (project !== own && !isProjectId(project)) return ids;
  const user = await findEntity(new IamStore(objects.records), 'users', project, last);
  return user === undefined ? ids : [...ids, user.id];
};

const entityName = /^[^\0]{1,256}$/;

async function findEntity(store: IamStore, kind: 'users' | 'roles', project: string, name: string) {
  if (!entityName.test(name) || !entityName.test(project)) return undefined;
  const entity = await store[kind].find(accountOf(project), name);
  return entity?.name === name ? entity : undefined;
}
