/** The calls of `pileus access`: collects the credentials from the modules that store them. */
import { Failure } from '#common';
import type { CredentialKind, ListedCredential } from '#common/credentials';
import type { CallArguments, Handlers } from '#core/control/calls/call-table';
import type { CredentialView } from '#core/control/calls/credential-call-table';
import type { Identity, Named } from '#core/identity';
import type { VolumeCredentials } from '#core/volume';
import { accountOf } from '#proxy/authenticator';
import type { ObjectStore } from '../../interfaces/storage-calls.ts';
import type { BucketCallParts } from './bucket-call-parts.ts';
import { findAuthorized, findBucket } from './bucket-calls.ts';
import { findIamUser } from './find-iam-user.ts';

export interface CredentialParts extends BucketCallParts {
  readonly identity: Pick<Identity, 'operator' | 'credentials'>;
  readonly objects: BucketCallParts['objects'] & Pick<ObjectStore, 'links'>;
  volumes(): VolumeCredentials;
}

/**
 * What a joined region answers. Users are given by ID, since their names differ by region. Release
 * 0.7 passes these calls to identity, whose calls must therefore have other names.
 */
export interface CredentialPeer {
  listCredentials(user: string): Promise<readonly CredentialView[]>;
  /** Ignores the IDs that the region does not have. */
  handOverCredentials(
    args: CallArguments<'credential-hand-over'>,
  ): Promise<readonly CredentialView[]>;
}

/**
 * The kinds that other people depend on. A hand-over therefore moves these kinds, unless it names
 * credentials.
 */
const lasting: readonly CredentialKind[] = ['export', 'temporary-url-key', 'share-link'];

export function credentialPeer(parts: CredentialParts): CredentialPeer {
  const regional = async (user: string) =>
    (await ofUser(parts, user)).filter(({ kind, volume }) => volume ?? lasting.includes(kind));
  return {
    listCredentials: async (user) => await viewsOf(parts, await regional(user)),
    handOverCredentials: async ({ ids, ...users }) => {
      if (ids === undefined) return await handOver(parts, users);
      const held = (await regional(users.name)).filter(
        ({ id, record }) => ids.includes(id) && record.parent?.userId === users.name,
      );
      return await handOver(parts, { ...users, ids: held.map(({ id }) => id) });
    },
  };
}

export function credentialCalls(
  parts: CredentialParts,
  peer: (region: string) => CredentialPeer,
): Handlers<'credential-'> {
  const { links } = parts.objects;
  const idOf = async (user: string) => (await parts.identity.operator.get('user', user)).id;
  const inRegion = (region: string, views: readonly CredentialView[]) =>
    views.map((view) => ({ ...view, region }));
  return {
    'credential-list': async (args) => await viewsOf(parts, await list(parts, args)),
    'credential-hand-over': (args) => handOver(parts, args),
    'credential-peer-list': async ({ region, user }) =>
      inRegion(region, await peer(region).listCredentials(await idOf(user))),
    'credential-peer-hand-over': async ({ region, name, to, ids }) => {
      const users = { name: await idOf(name), ...(to !== undefined && { to: await idOf(to) }) };
      return inRegion(
        region,
        await peer(region).handOverCredentials({ ...users, ...(ids && { ids }) }),
      );
    },
    'credential-link-create': async ({ object, expiresAtMs, ...named }) => {
      const { account, container } = await findAuthorized(parts, named, 'share');
      const { token } = named.requester;
      const link = await links.create({ account, container, object, expiresAtMs, token });
      return {
        id: link.id,
        query: link.query,
        expires_at: new Date(link.expiresAtMs).toISOString(),
      };
    },
    'credential-link-end': async ({ id, requester }) => {
      const [account = ''] = id.split('/');
      const link = await links.find(account, id);
      const [view] = await viewsOf(parts, link ? [link] : []);
      if (link?.bucket === undefined || view === undefined) {
        const message = `There is no share link ${id}: see \`pileus access list\``;
        throw new Failure('missing', 'link-missing', message);
      }
      const bucket = { project: account, container: link.bucket, ...(requester && { requester }) };
      await findAuthorized(parts, bucket, 'end-links');
      await links.end(account, id);
      return view;
    },
  };
}

async function list(parts: CredentialParts, args: CallArguments<'credential-list'>) {
  const { identity, objects } = parts;
  const { project, container, volume, user } = args;
  if (user !== undefined) return await ofUser(parts, user);
  const bucket =
    container === undefined
      ? undefined
      : await findBucket(parts, { container, ...(project && { project }) });
  const named =
    bucket?.owner ?? (project ? await identity.operator.get('project', project) : undefined);
  if (volume !== undefined) {
    const { id, projectId } = await parts.volumes().findVolume(volume, named?.id);
    const logins = await identity.credentials.list({ projectId });
    return [...logins, ...(await parts.volumes().list({ volumeId: id }))];
  }
  const projectId = (named ?? (await identity.operator.get('project', parts.admin.project))).id;
  const account = accountOf(projectId);
  return [
    ...(await identity.credentials.list({ projectId })),
    ...(await objects.iamUsers.credentials(account, container)),
    ...(await objects.links.list(account, container)),
    ...(container === undefined ? await parts.volumes().list({ projectIds: [projectId] }) : []),
  ];
}

async function ofUser(parts: CredentialParts, user: string): Promise<ListedCredential[]> {
  const { identity, objects } = parts;
  const iam = await findIamUser(parts, user);
  if (iam !== undefined)
    return (await objects.iamUsers.credentials(iam.account)).filter(
      (one) => one.iamUser === iam.name,
    );
  const { id: userId } = await identity.operator.get('user', user);
  const projectIds = await identity.operator.projectIdsOf(userId);
  const all = [
    ...(await identity.credentials.list({ userId })),
    ...(await parts.volumes().list({ projectIds, userId })),
  ];
  const others = await objects.links.accountsOf(userId);
  for (const account of new Set([...projectIds.map(accountOf), ...others]))
    all.push(
      ...(await objects.iamUsers.credentials(account)),
      ...(await objects.links.list(account)),
    );
  return all.filter(
    ({ record, readers, isKnownToProject, projectId }) =>
      record.parent?.userId === userId ||
      readers?.includes(userId) ||
      (isKnownToProject && projectIds.includes(projectId)),
  );
}

/** Everything is checked before anything moves. After a failure, a second run moves the rest. */
async function handOver(parts: CredentialParts, args: CallArguments<'credential-hand-over'>) {
  const { identity, objects } = parts;
  const from = await identity.operator.get('user', args.name);
  const to = args.to === undefined ? undefined : await identity.operator.get('user', args.to);
  const held = (await ofUser(parts, from.id)).filter(
    (one) => one.record.parent?.userId === from.id,
  );
  const chosen =
    args.ids?.map((id) => choose(held, id, from)) ??
    held.filter(({ kind }) => lasting.includes(kind));
  const parentIn = (projectId: string) => to && { userId: to.id, projectId };
  for (const projectId of new Set(chosen.map((one) => one.projectId))) {
    const parent = parentIn(projectId);
    if (parent && (await identity.credentials.stateOf({ parent }, projectId)) !== 'active') {
      const message = `${to?.name} is disabled, or is no member of project ${projectId}. Choose another user, or run: pileus user role ${to?.id} member --project ${projectId}`;
      throw new Failure('conflict', 'no-role', message);
    }
  }
  const moved: ListedCredential[] = [];
  for (const one of chosen) {
    const parent = parentIn(one.projectId);
    if (one.volume !== undefined) await parts.volumes().handOver(one, parent);
    else await objects.links.handOver(accountOf(one.projectId), one, parent);
    const { parent: _, ...terms } = one.record;
    const state = one.state === 'parent-inactive' ? 'active' : one.state;
    moved.push({ ...one, record: { ...terms, ...(parent && { parent }) }, state });
  }
  return await viewsOf(parts, moved);
}

/**
 * A key or a login is never handed over. It would get all the rights of its new user, and its
 * former user knows the secret.
 */
function choose(held: readonly ListedCredential[], id: string, from: Named): ListedCredential {
  const found = held.find((one) => one.id === id);
  if (found === undefined) {
    const message = `${from.name} holds no credential ${id}: see \`pileus access list --user ${from.id}\``;
    throw new Failure('missing', 'credential-missing', message);
  }
  if (found.volume !== undefined || lasting.includes(found.kind)) return found;
  const message = `The ${found.kind} ${id} has the rights of ${from.name}, and cannot be handed over. Create a new one as the new holder. For a key that belongs to no person, see \`pileus user create --bucket\``;
  throw new Failure('conflict', 'credential-personal', message);
}

const timeOf = (ms: number | undefined) => (ms === undefined ? null : new Date(ms).toISOString());

async function viewsOf(
  { identity: { operator } }: CredentialParts,
  credentials: readonly ListedCredential[],
): Promise<CredentialView[]> {
  const names = new Map<string, string | null>();
  const nameOf = async (kind: 'user' | 'project', id: string) => {
    if (!names.has(id)) names.set(id, (await operator.find(kind, id))?.name ?? null);
    return names.get(id) ?? null;
  };
  const views: CredentialView[] = [];
  for (const one of credentials) {
    const { parent, suspendedBy, createdAtMs, expiresAtMs } = one.record;
    const project = (await nameOf('project', one.projectId)) ?? one.projectId;
    const via = parent?.applicationCredentialId ?? parent?.trustId;
    const holder: CredentialView['holder'] = parent
      ? {
          kind: 'user',
          id: parent.userId,
          name: await nameOf('user', parent.userId),
          ...(via && { via }),
        }
      : one.iamUser
        ? { kind: 'iam-user', id: one.iamUser, name: one.iamUser }
        : { kind: 'project', id: one.projectId, name: project };
    views.push({
      kind: one.kind,
      id: one.id,
      name: one.name ?? null,
      holder,
      project,
      project_id: one.projectId,
      bucket: one.bucket ?? null,
      object: one.object ?? null,
      volume: one.volume ? one.volume.name || one.volume.id : null,
      volume_id: one.volume?.id ?? null,
      state: holder.name === null ? 'ended' : one.state,
      suspended_by: suspendedBy ?? null,
      created_at: timeOf(createdAtMs),
      expires_at: timeOf(expiresAtMs),
      last_used_at: timeOf(one.lastUsedAtMs),
      readers: one.readers ?? [],
      is_known_to_project: one.isKnownToProject === true,
    });
  }
  return views;
}
