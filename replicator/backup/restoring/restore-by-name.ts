/** Restores one bucket or volume into a running cloud. */

import { Failure, isFailure } from '#common';
import { shellWord } from '#common/system/environment';
import {
  type Container,
  type ContainerName,
  containerNames,
  isManifest,
  withLinksEnded,
  withStrangersBlocked,
} from '#objects';
import type { CloudParts } from '../cloud-parts.ts';
import { markDamage } from '../marks.ts';
import { bucketId, bucketKey, parseObjectKey } from '../repository/entries.ts';
import { IndexReader } from '../repository/index-reader.ts';
import type { Access } from '../schemas.ts';
import { decodeVersion } from '../stored-versions.ts';
import { getBucket, getVolume, type Named } from './contents.ts';
import { withoutGrants } from './drop-grants.ts';
import { type Patience, patientStore } from './outages.ts';
import { withRenamedPolicy } from './rename-policy.ts';
import { restoreBucket } from './restore-bucket.ts';
import { parseSourceName, type Selection, selectedPrefix, sourceName } from './source-name.ts';

export interface NamedRestore extends Named, Selection {
  readonly access: Access;
  readonly signal: AbortSignal;
  readonly to?: string | undefined;
  /** The ID of the new owner. */
  readonly project?: string | undefined;
  /**
   * A bucket gets the policy, the ACLs and the links' keys that it had at the time of the backup.
   */
  readonly keepsAccess?: boolean | undefined;
}

/** The rules that delete or send objects, or act on another bucket, which may be in use. */
const ruleField = /^(s3-(lifecycle|inventory|replication|notification|logging)|sync-|versions-)/;

export async function restoreNamedBucket(parts: CloudParts, request: NamedRestore) {
  const { access, manifest } = request;
  const bucket = await getBucket(request);
  await refuseEmptySelection(request, bucket);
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
  const source = sourceName(access.id, manifest.summary.id, { ...request, scope: 'bucket' });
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
  const closed = withStrangersBlocked(withoutGrants(system));
  return withLinksEnded({ metadata, system: closed }, { atMs, ofAccount });
}

export async function restoreNamedVolume(
  parts: CloudParts,
  request: NamedRestore & Pick<Patience, 'onChange'>,
) {
  const volume = await getVolume(request);
  const { repository, signal, to: name = volume.name, project = volume.project } = request;
  if (!(await parts.projectIds()).includes(project)) throw noOwner(request);
  const { clock, random } = parts.objects.internals.context;
  const store = patientStore(repository.volumeStore(), { ...request, clock, random });
  const work = { store, signal };
  await parts.volumes.restore(work, volume, { name, project }).catch(async (error: unknown) => {
    if (isFailure(error) && ['backup-damaged', 'backup-missing'].includes(error.code))
      await markDamage(parts, request.access, error);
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

const selectedIn = (request: NamedRestore, bucket: ContainerName) =>
  new IndexReader(request.repository, request.manifest.branches).scan(
    bucketKey(bucket) + selectedPrefix(request),
  );

async function refuseEmptySelection(request: NamedRestore, bucket: ContainerName): Promise<void> {
  const { key, prefix, manifest } = request;
  if (key === undefined && !prefix) return;
  for await (const [, { row }] of selectedIn(request, bucket)) if (row !== undefined) return;
  const what = key === undefined ? `no key that begins with ${prefix}` : `no key ${key}`;
  const message = `Bucket ${bucket.name} has ${what} in backup ${manifest.summary.id}. See \`pileus backup contents --bucket ${shellWord(bucket.name)}\`, or choose an earlier backup with --at`;
  throw new Failure('missing', 'backup-missing', message);
}

/**
 * A copy of a manifest would read the segments that are in use, and deleting the copy would delete
 * them.
 */
async function refuseManifests(request: NamedRestore, bucket: ContainerName) {
  for await (const [key, { row }] of selectedIn(request, bucket)) {
    const { name } = parseObjectKey(key);
    if (row === undefined || !isManifest(decodeVersion(name, row).info)) continue;
    const message = `Bucket ${bucket.name} has Swift large objects, such as ${name}, which find their segments by name. Restore it and the container of its segments into a new project, with --project and without --to`;
    throw new Failure('conflict', 'import-refused', message);
  }
}

const noOwner = ({ name }: NamedRestore): Failure =>
  new Failure(
    'missing',
    'project-missing',
    `The project of ${name} does not exist in this cloud. Name its new owner with --project`,
  );
