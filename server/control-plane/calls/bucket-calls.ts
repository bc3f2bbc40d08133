/** The calls of `pileus bucket`: resolves the names of projects and users for `bucketAdmin`. */

import { Failure, isFailure } from '#common';
import { findOnlyMatch } from '#common/input/only-match';
import type { CallArguments, Handlers } from '#core/control/calls/call-table';
import type { BucketDetails, BucketSummary, Cursor } from '#core/control/calls/storage-call-table';
import type { Identity, Named } from '#core/identity';
import type { ControlOperation } from '#proxy';
import { accountOf, isProjectId } from '#proxy/authenticator';
import { checkBucketName } from '#proxy/s3/request/bucket-name';
import type { DataPlane } from '../../interfaces/plane-interfaces.ts';
import type { Bucket, BucketCallParts } from './bucket-call-parts.ts';
import { namedGrants, setGrant } from './bucket-grants.ts';

type ListParts = BucketCallParts & Pick<DataPlane, 'storedAccounts'>;

/** `endpoint` is the address at which the visitor reaches S3. The default is the published one. */
type WebsiteUrls = (bucket: Bucket, endpoint?: string) => Promise<string[]> | string[];

const projectOf = (account: string): string => account.replace(/^AUTH_/, '');
/** A project's name may begin with `AUTH_` too. */
const referenceOf = (typed: string): string => typed.replace(/^AUTH_(?=[\da-f]{32,64}$)/, '');
const ofProject = ({ id, name }: Named) => ({ project: name, project_id: id });

export function bucketCalls(
  parts: ListParts,
  websiteUrls: WebsiteUrls,
): Omit<Handlers<'bucket-'>, 'bucket-traffic'> {
  const { operator } = parts.identity;
  const { buckets } = parts.objects;
  const show = async (bucket: Bucket): Promise<BucketDetails> => {
    const { name, grants, is_website, ...state } = await buckets.show(bucket);
    return {
      ...{ name, ...ofProject(bucket.owner), ...state },
      grants: await namedGrants(parts, bucket, grants),
      website_urls: is_website ? await websiteUrls(bucket) : [],
    };
  };
  const changing = async (
    args: CallArguments<'bucket-find'>,
    change: (bucket: Bucket) => Promise<void>,
  ) => {
    const bucket = await findBucket(parts, args);
    await change(bucket);
    return await show(bucket);
  };
  return {
    'bucket-find': async (args) => {
      const { account, container } = await findBucket(parts, args);
      return { account, container };
    },
    'bucket-list': (args) => listBuckets(parts, args),
    'bucket-show': async (args) => {
      const bucket = await findBucket(parts, args);
      return { ...(await show(bucket)), compression: await buckets.saving(bucket) };
    },
    'bucket-create': async (args) => {
      const { container, project, access, code, blocks, policy, ...limits } = args;
      // A Swift container may have a name that S3 refuses.
      const present = code && (await findIfPresent(parts, args));
      if (code !== undefined && present !== undefined) {
        await buckets.convert(present, code);
        if (Object.keys(quotaOf(limits)).length > 0)
          await buckets.setQuota(present, quotaOf(limits));
        if (access !== undefined) await buckets.setPublic(present, { access, keepLinks: true });
        return await show(present);
      }
      // A refused name must not leave a new project behind.
      checkBucketName(container);
      await refuseTaken(parts, container);
      const owner = await operator.ensureProject(referenceOf(project ?? parts.admin.project));
      const bucket = { account: accountOf(owner.id), container, owner };
      const fields = blocks && (await parts.objects.settings.newFields(bucket, policy, blocks));
      await buckets.create(bucket, quotaOf(limits), fields ?? access ?? 'off', code);
      return await show(bucket);
    },
    'bucket-delete': async (args) => {
      const bucket = await findBucket(parts, args);
      await buckets.delete(bucket).catch((cause: unknown) => {
        if (!isFailure(cause) || cause.code !== 'container-not-empty') throw cause;
        const message = `Bucket ${bucket.container} is not empty. To delete it with its objects and their versions, add --with-objects`;
        throw new Failure(cause.kind, cause.code, message, { cause });
      });
      return { name: bucket.container, ...ofProject(bucket.owner) };
    },
    'bucket-conversion-cancel': (args) => changing(args, (one) => buckets.cancelConversion(one)),
    'bucket-quota': (args) => changing(args, (bucket) => buckets.setQuota(bucket, quotaOf(args))),
    'bucket-set': (args) =>
      changing(args, async (bucket) => {
        if (args.disks !== undefined) await buckets.setDisks(bucket, args.disks);
        await buckets.setOptions(bucket, args);
      }),
    ...versionCalls(parts),
    ...taskCalls(parts),
    'bucket-public': async (args) => {
      const bucket = await findAuthorized(parts, args, 'set-public');
      await buckets.setPublic(bucket, args);
      return await show(bucket);
    },
    ...publicCalls(parts, websiteUrls),
    'bucket-grant': (args) =>
      changing(args, (bucket) =>
        setGrant(parts, bucket, { user: args.user, right: args.readOnly ? 'read' : 'write' }),
      ),
    'bucket-revoke': (args) =>
      changing(args, async (bucket) => {
        const { grants } = await show(bucket);
        const users = new Map(grants.map((one) => [one.user_id, one]));
        const grant = findOnlyMatch(
          [...users].map(([id, one]) => ({ ...one, id, name: one.user })),
          {
            kind: 'user',
            idOrName: args.user,
            describe: (one) => (one.read_only ? 'may read' : 'may write'),
          },
        );
        if (grant !== undefined)
          return await setGrant(parts, bucket, { user: grant.user_id, right: 'none' });
        const message = `${args.user} has no grant for bucket ${bucket.container}. Access can also come from a role in project ${bucket.owner.name}, a policy or an ACL`;
        throw new Failure('missing', 'grant-missing', message);
      }),
  };
}

function versionCalls(parts: BucketCallParts) {
  const { buckets, restores } = parts.objects;
  const toList = (args: Requested) => findAuthorized(parts, args, 'list-versions');
  const mayRead = (args: Requested) =>
    findAuthorized(parts, args, 'show-saving').then(
      () => true,
      (error: unknown) => {
        if (!isFailure(error, 'denied')) throw error;
        return false;
      },
    );
  return {
    'bucket-folder-list': async (args) => {
      const page = await buckets.folderUsage(await toList(args), args);
      if (await mayRead(args)) return page;
      return { ...page, folders: page.folders.map(({ saved_bytes: _, ...sizes }) => sizes) };
    },
    'bucket-restore-show': async (args) => await restores.show(await toList(args)),
    'bucket-restore-plan': async (args) =>
      await restores.preview(await toList(args), args, args.after),
    'bucket-restore-start': async (args) =>
      await restores.start(await findAuthorized(parts, args, args.mode), args, args.expected ?? 0),
    'bucket-restore-cancel': async (args) =>
      await restores.cancel(await findAuthorized(parts, args, 'cancel-restore')),
  } satisfies Partial<Handlers>;
}

/** Each request of a task is authorized when it is made. */
function taskCalls(parts: BucketCallParts) {
  const { tasks } = parts.objects;
  return {
    'bucket-task-start': async (args) => await tasks.start(await findBucket(parts, args), args),
    'bucket-task-list': async ({ requester, project }) => {
      const owner = project && !requester && (await getOwner(parts.identity.operator, project));
      return await tasks.list(requester, owner ? accountOf(owner.id) : undefined);
    },
    'bucket-task-stop': ({ requester, id }) => tasks.stop(requester, id),
    'bucket-task-delete': async ({ requester, id }) => {
      await tasks.forget(requester, id);
      return { id };
    },
  } satisfies Partial<Handlers>;
}

function publicCalls(parts: BucketCallParts, websiteUrls: WebsiteUrls) {
  const { buckets } = parts.objects;
  return {
    'bucket-public-show': async ({ endpoint, ...args }) => {
      const bucket = await findAuthorized(parts, args, 'show-public');
      const state = await buckets.showPublic(bucket);
      if (endpoint === undefined || !state.is_website) return state;
      return { ...state, website_urls: await websiteUrls(bucket, endpoint) };
    },
    'bucket-website': async (args) => {
      const bucket = await findAuthorized(parts, args, args.isOn ? 'publish' : 'unpublish');
      await buckets.setOptions(bucket, { website: args.isOn, keepLinks: args.keepLinks });
      return await buckets.showPublic(bucket);
    },
    'bucket-v2-links-allow': async (args) => {
      const bucket = await findAuthorized(parts, args, 'allow-v2-links');
      await buckets.allowV2Links(bucket);
      return await buckets.showPublic(bucket);
    },
    'bucket-links-end': async (args) => {
      const bucket = await findAuthorized(parts, args, 'end-links');
      await buckets.endLinks(bucket);
      return await buckets.showPublic(bucket);
    },
  } satisfies Partial<Handlers>;
}

function quotaOf({ quotaBytes, quotaObjects }: { quotaBytes?: number; quotaObjects?: number }) {
  return {
    ...(quotaBytes !== undefined && { bytes: quotaBytes < 0 ? null : quotaBytes }),
    ...(quotaObjects !== undefined && { objects: quotaObjects < 0 ? null : quotaObjects }),
  };
}

/** An ID is accepted without its project, since the buckets of a deleted project remain. */
async function getOwner(operator: Identity['operator'], project: string): Promise<Named> {
  const id = referenceOf(project);
  if (!isProjectId(id)) return await operator.get('project', id);
  return (await operator.find('project', id)) ?? { id, name: id };
}

/** Without a project, the name means what it means to the administrator's S3 client. */
export async function findBucket(
  { identity: { operator }, admin, objects: { containers } }: BucketCallParts,
  { container, project }: CallArguments<'bucket-find'>,
): Promise<Bucket> {
  const home = await operator.find('project', admin.project);
  const given = project && (await getOwner(operator, project));
  const opening = given
    ? containers.open(accountOf(given.id), container)
    : containers.resolve(container, home && accountOf(home.id));
  const { account } = await opening.catch((cause: unknown) => {
    if (!isFailure(cause, 'missing')) throw cause;
    const where = given ? ` in project ${given.name}` : '';
    const swift = given ? '' : '. A Swift container may need --project';
    const message = `There is no bucket ${container}${where}: see \`pileus bucket list\`${swift}`;
    throw new Failure('missing', cause.code, message, { cause });
  });
  // The buckets of a deleted project remain.
  const id = projectOf(account);
  return { account, container, owner: (await operator.find('project', id)) ?? { id, name: id } };
}

type Requested = CallArguments<'bucket-restore-show'> & { readonly prefix?: string };

/** A call without a requester is the operator's, whom no policy of a tenant binds. */
export async function findAuthorized(
  parts: BucketCallParts,
  { requester, prefix = '', ...named }: Requested,
  operation: ControlOperation,
): Promise<Bucket> {
  const bucket = await findBucket(parts, named);
  if (requester !== undefined)
    await parts.objects.authorize(requester, operation, { ...bucket, prefix });
  return bucket;
}

const findIfPresent = (parts: BucketCallParts, named: CallArguments<'bucket-find'>) =>
  findBucket(parts, named).catch((error: unknown) => {
    if (!isFailure(error, 'missing')) throw error;
    return undefined;
  });

async function refuseTaken(parts: BucketCallParts, container: string): Promise<void> {
  const taken = await findIfPresent(parts, { container });
  if (taken === undefined) return;
  const message = `Bucket ${container} exists already, in project ${taken.owner.name}. Choose another name`;
  throw new Failure('conflict', 'container-exists', message);
}

async function listBuckets(parts: ListParts, request: CallArguments<'bucket-list'>) {
  const { objects, pageMax = 500 } = parts;
  const { project, prefix = '', after } = request;
  const entries: BucketSummary[] = [];
  let last: Cursor | undefined;
  for (const { id, name } of await listOwners(parts, request, pageMax)) {
    last = { id, name };
    const range = { prefix, marker: after?.marker ?? '', limit: pageMax - entries.length };
    const page = await objects.buckets.list(accountOf(id), range);
    for (const { name: bucket, grants: _, ...state } of page.buckets)
      entries.push({ name: bucket, ...ofProject(last), ...state });
    if (page.next !== undefined) return { entries, next: { id, name, marker: page.next } };
    if (entries.length >= pageMax) break;
  }
  return { entries, next: project === undefined ? last : undefined };
}

async function listOwners(
  { identity: { operator }, storedAccounts }: ListParts,
  { project, deletedProjects, after }: CallArguments<'bucket-list'>,
  limit: number,
): Promise<readonly Named[]> {
  if (after?.marker !== undefined) return [after];
  if (project !== undefined) return [await getOwner(operator, project)];
  if (!deletedProjects) return await operator.listProjects({ after, limit });
  const deleted: Named[] = [];
  for (const id of (await storedAccounts()).map(projectOf).filter(isProjectId).sort())
    if (id > (after?.id ?? '') && deleted.length < limit && !(await operator.find('project', id)))
      deleted.push({ id, name: id });
  return deleted;
}
