/** Restores one bucket or volume into a running cloud. */

import { Failure, isFailure } from '#common';
import { type Container, type ContainerName, containerNames, withStrangersBlocked } from '#objects';
import { isInternal } from '#objects/for-replicator';
import type { CloudParts } from '../cloud-parts.ts';
import { recordDamage } from '../damage-recorder.ts';
import { bucketId, bucketKey, parseObjectKey } from '../repository/entries.ts';
import { IndexReader, type OnDamage } from '../repository/index-reader.ts';
import type { Manifest } from '../repository/manifests.ts';
import type { Repository } from '../repository/repository.ts';
import { withLoss } from '../schedule.ts';
import type { Access } from '../schemas.ts';
import { decodeVersion } from '../stored-versions.ts';
import { bucketsOf, volumesOf } from './contents.ts';
import { withoutGrants } from './drop-grants.ts';
import { withRenamedPolicy } from './rename-policy.ts';
import { restoreBucket } from './restore-bucket.ts';
import { parseSourceName, sourceName } from './source-name.ts';

export interface NamedRestore {
  readonly access: Access;
  readonly repository: Repository;
  readonly manifest: Manifest;
  readonly signal: AbortSignal;
  /** A name, a volume's ID, or a bucket's account, a slash and its name. */
  readonly name: string;
  readonly to?: string | undefined;
  /** The ID of the new owner. */
  readonly project?: string | undefined;
  /** A bucket gets the policy, the ACLs and the links' keys of that time. */
  readonly keepsAccess?: boolean | undefined;
}

/** Whatever deletes or sends objects, or acts on another bucket, which may be in use. */
const ruleField = /^(s3-(lifecycle|inventory|replication|notification|logging)|sync-|versions-)/;

export async function restoreNamedBucket(parts: CloudParts, request: NamedRestore) {
  const { access, manifest } = request;
  const bucket = await getOnly('bucket', request, async function* (index, onDamage) {
    for await (const one of bucketsOf(index, onDamage))
      if (!isInternal(one)) yield { ...one, id: `${one.account}/${one.name}` };
  });
  const account = request.project === undefined ? bucket.account : parts.accountOf(request.project);
  if (!(await parts.projectIds()).map(parts.accountOf).includes(account)) throw noOwner(request);
  const to = { account, name: request.to ?? bucket.name };
  const isBesideOthers =
    to.name !== bucket.name ||
    (account !== bucket.account &&
      (await hasOtherBuckets(parts, account, { ...bucket, repositoryId: access.id })));
  if (isBesideOthers) await refuseManifests(request, bucket);
  const kept = Object.entries(bucket.system).filter(([field]) => !ruleField.test(field));
  const stored = { metadata: bucket.metadata, system: Object.fromEntries(kept) };
  const fields = request.keepsAccess ? stored : await madePrivate(parts, account, stored);
  const system = withRenamedPolicy(fields.system, bucket.name, to.name);
  await parts.records.source(access.id).update(() => access);
  const source = sourceName(access.id, manifest.summary.id, 'bucket');
  await restoreBucket(parts, { ...bucket, metadata: fields.metadata, system }, { source, to });
  return { ...to, hadRules: kept.length < Object.keys(bucket.system).length };
}

async function madePrivate(
  { objects }: CloudParts,
  account: string,
  { metadata, system }: Pick<Container, 'metadata' | 'system'>,
) {
  const atMs = Math.floor(objects.internals.context.clock.nowUs() / 1000);
  const ofAccount = (await objects.accounts.get(account)).metadata;
  return withStrangersBlocked({ metadata, system: withoutGrants(system) }, { atMs, ofAccount });
}

export async function restoreNamedVolume(parts: CloudParts, request: NamedRestore) {
  const volume = await getOnly('volume', request, volumesOf);
  const { repository, signal, to: name = volume.name, project = volume.project } = request;
  if (!(await parts.projectIds()).includes(project)) throw noOwner(request);
  const work = { store: repository.volumeStore(), signal };
  await parts.volumes.restore(work, volume, { name, project }).catch(async (error: unknown) => {
    const { context } = parts.objects.internals;
    if (isFailure(error) && ['backup-damaged', 'backup-missing'].includes(error.code))
      await recordDamage(parts.records, request.access, (one) => withLoss(one, context));
    throw error;
  });
  return { name };
}

/** Whether the account has a bucket that is not the restored copy of its namesake in `origin`. */
async function hasOtherBuckets(
  { objects, imports }: CloudParts,
  account: string,
  origin: { readonly repositoryId: string; readonly account: string },
): Promise<boolean> {
  for await (const one of containerNames(objects.accounts, account)) {
    const { source = '', bucket } = (await (await imports()).find(one)) ?? {};
    if (parseSourceName(source)?.repositoryId !== origin.repositoryId) return true;
    if (bucket !== bucketId({ account: origin.account, name: one.name })) return true;
  }
  return false;
}

/** A copy of a manifest would read the segments that are in use, and its deletion delete them. */
async function refuseManifests({ repository, manifest }: NamedRestore, bucket: ContainerName) {
  for await (const [key, { row }] of new IndexReader(repository, manifest.branches).scan(
    bucketKey(bucket),
  )) {
    const { name } = parseObjectKey(key);
    if (row === undefined || !['slo', 'dlo'].includes(decodeVersion(name, row).info.kind)) continue;
    const message = `Bucket ${bucket.name} has Swift large objects, such as ${name}, which find their segments by name. Restore it and the container of its segments into a new project, with --project and without --to`;
    throw new Failure('conflict', 'import-refused', message);
  }
}

async function getOnly<T extends { readonly id: string; readonly name: string }>(
  kind: string,
  { repository, manifest, name }: NamedRestore,
  list: (index: IndexReader, onDamage: OnDamage) => AsyncIterable<T>,
): Promise<T> {
  const [matches, damage]: [T[], Failure[]] = [[], []];
  const index = new IndexReader(repository, manifest.branches);
  for await (const one of list(index, (failure) => damage.push(failure))) {
    if (one.id === name) return one;
    if (one.name === name) matches.push(one);
  }
  const [only, other] = matches;
  const backup = `Backup ${manifest.summary.id}`;
  if (other !== undefined) {
    const ids = matches.slice(0, 20).map(({ id }) => id);
    const message = `${backup} has several ${kind}s named ${name}. Give one of: ${ids.join(', ')}`;
    throw new Failure('conflict', 'name-ambiguous', message);
  }
  if (only !== undefined && damage.length > 0) {
    const message = `${backup} cannot be read completely, and may have another ${kind} named ${name}. Try again, or give ${only.id} if you mean that one`;
    throw new Failure('corrupt', 'backup-damaged', message, { cause: damage[0] });
  }
  if (only !== undefined) return only;
  const message = `${backup} has no ${kind} ${name}. If it was deleted before, choose an earlier backup with --at`;
  throw damage[0] ?? new Failure('missing', 'backup-missing', message);
}

const noOwner = ({ name }: NamedRestore): Failure =>
  new Failure(
    'missing',
    'project-missing',
    `The project of ${name} does not exist in this cloud. Name its new owner with --project`,
  );
