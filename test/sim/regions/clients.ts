/**
 * Client operations in any region. `plain` is unversioned and `versioned` has locks. `changing`
 * begins as a local bucket, and changes its versioning and its regions. Buckets named `brief-…` are
 * created and deleted.
 */

import { hash } from 'node:crypto';
import { legalHoldField, type ObjectInfo, type PutObject, withVersioning } from '#objects';
import { updateNamed } from '../../../objects/testing/update-named.ts';
import { account, type History, type Key, keyText, refOf } from './history.ts';
import type { BucketMember, Region } from './region.ts';
import type { RegionsWorld } from './regions-world.ts';

export interface Client {
  readonly world: RegionsWorld;
  readonly history: History;
  readonly region: Region;
  readonly member: BucketMember;
}

/** Each operation has a weight. */
export type Operations = Readonly<
  Record<string, readonly [number, (client: Client) => Promise<unknown>]>
>;

export const clientIn = (
  { world, history }: Pick<Client, 'world' | 'history'>,
  region: Region,
): Client => ({ world, history, region, member: region.member() });

const keyIn = ({ world }: Client, bucket: string, names = 3): Key => ({
  bucket,
  name: `n${world.random.below(names)}`,
});
export const newBody = ({ world }: Client): Buffer =>
  world.random.bytes(world.pick([20, 20, 500, 2_500]));
/** A name that all clients use for a few seconds, or until a rollback undoes decisions. */
const passing = ({ world }: Client, prefix: string, ms: number) =>
  `${prefix}-${world.rollbacks}-${Math.floor(world.nowMs / ms)}`;

export async function put(
  client: Client,
  key: Key,
  {
    body = newBody(client),
    ...fields
  }: { readonly body?: Buffer } & Pick<PutObject, 'conditions' | 'system' | 'deleteAtS'> = {},
): Promise<ObjectInfo> {
  const { objects, encryption } = client.member.objects;
  const secret = client.world.random.below(4) === 0 && {
    encryption: await encryption.forWrite({ kind: 'AES256', metadata: true }),
  };
  const request = {
    ...(await refOf(client.member, key)),
    body,
    metadata: { md5: hash('md5', body) },
  };
  return (await objects.put({ ...request, ...secret, ...fields })).info;
}

async function overwrite(client: Client): Promise<void> {
  const { world, history, region, member } = client;
  const key = keyIn(client, 'plain', 8);
  const seen = await history.read(region, key, member);
  const body = world.random.below(3) === 0 ? undefined : newBody(client);
  const etag = body === undefined ? '' : hash('md5', body);
  const conditions =
    seen !== undefined && world.random.below(6) === 0 ? { ifMatch: [seen.etag] } : undefined;
  const attempt = { ...key, etag, regions: conditions ? world.all : [region], endMs: Infinity };
  history.attempts.push(attempt);
  if (body !== undefined) history.arrivals.set(etag, new Map([[region, world.nowMs]]));
  world.note(
    `${region.name}: ${body ? 'put' : 'delete'} ${keyText(key)} ${etag} ${conditions ? 'if it matches' : ''}`,
  );
  if (body === undefined)
    await member.objects.objects.delete(await refOf(member, key), conditions && { conditions });
  else await put(client, key, { body, ...(conditions && { conditions }) });
  attempt.endMs = world.nowMs;
  if (body !== undefined)
    history.overwrites.push({ ...key, etag, origin: region, atMs: world.nowMs });
  if (seen !== undefined) history.add('gone', region, key, seen.etag);
}

async function addVersion(client: Client): Promise<void> {
  const key = keyIn(client, 'versioned');
  const { etag, versionId = '' } = await put(client, key);
  client.history.add('stored', client.region, { ...key, versionId }, etag);
}

async function someVersion(client: Client, bucket: string) {
  const key = keyIn(client, bucket);
  const ref = await refOf(client.member, key);
  const { entries } = await client.member.objects.containers.listVersions(ref.container, {
    prefix: key.name,
    limit: 3,
  });
  const entry = entries[client.world.random.below(3)];
  return entry?.name === undefined
    ? undefined
    : { ref, entry, key: { ...key, versionId: entry.versionId } };
}

async function changeVersion(client: Client): Promise<void> {
  const { world, history, region, member } = client;
  const found = await someVersion(client, world.pick(['versioned', 'versioned', 'changing']));
  if (found === undefined) return;
  const {
    ref,
    key,
    entry: { versionId, etag, isDeleteMarker },
  } = found;
  const { objects } = member.objects;
  const isChecked = key.bucket === 'versioned' && !isDeleteMarker;
  const setField = async (name: string, value: string, by = member) =>
    by.objects.objects.update(
      await refOf(by, key),
      (info) => ({ ...info, system: { ...info.system, [name]: value } }),
      {
        versionId,
        changesLock: name === legalHoldField,
        keepModified: world.random.below(2) === 0,
      },
    );
  const what = world.pick([
    'delete',
    'delete',
    'delete',
    'tag',
    'tag',
    isChecked ? 'lock' : 'restore',
  ]);
  world.note(`${region.name}: ${what} ${keyText(key)}`);
  if (what === 'delete') {
    history.noteRequest('delete', key);
    await objects.delete(ref, { versionId });
    if (isChecked) history.add('gone', region, key, etag);
  } else if (what === 'lock') {
    history.noteRequest('lock', key);
    await setField(legalHoldField, 'ON');
    history.add('locked', region, key, etag);
    // That region may not have received the lock yet.
    await setField('tags', `${world.nowMs}`, world.pick(world.regions).member());
  } else
    await (what === 'tag'
      ? setField('tags', `${world.nowMs}`)
      : objects.restore(ref, { versionId }));
}

export async function changeFreely(client: Client): Promise<void> {
  const { world, member } = client;
  const key = keyIn(client, 'changing');
  const what = world.pick(['put', 'put', 'delete', 'hide']);
  world.note(`${client.region.name}: ${what} ${keyText(key)}`);
  if (what === 'put') await put(client, key);
  else
    await member.objects.objects.delete(
      await refOf(member, key),
      what === 'hide' ? { leaves: 'nothing' } : {},
    );
}

export async function changeSettings({ world, member }: Client): Promise<void> {
  const state = world.pick(['enabled', 'suspended', 'metadata'] as const);
  await updateNamed(member.objects, account, 'changing', ({ system }) =>
    state === 'metadata'
      ? { metadata: { at: `${world.nowMs}` } }
      : { system: withVersioning(system, state) },
  );
}

export async function writeOnce(client: Client, bucket: string): Promise<void> {
  const key = { bucket, name: `once-${client.world.random.below(2 ** 32)}` };
  client.history.add('stored', client.region, key, (await put(client, key)).etag);
}

async function useBriefBucket(client: Client): Promise<void> {
  const { containers } = client.member.objects;
  const name = passing(client, 'brief', 15_000);
  await containers.create({ account, name, policy: 'all' });
  await (client.world.random.below(3) === 0
    ? writeOnce(client, name)
    : containers.delete(account, name));
}

export const operations: Operations = {
  overwrite: [10, overwrite],
  'add-version': [3, addVersion],
  'change-version': [8, changeVersion],
  'change-freely': [5, changeFreely],
  settings: [1, changeSettings],
  'brief-bucket': [1, useBriefBucket],
  'write-once': [
    3,
    (client) => writeOnce(client, client.world.pick(['plain', 'changing', 'changing'])),
  ],
  marker: [
    1,
    async (client) =>
      client.member.objects.objects.delete(await refOf(client.member, keyIn(client, 'versioned'))),
  ],
  metadata: [
    2,
    async (client) => {
      const ref = await refOf(client.member, keyIn(client, 'plain', 8));
      await client.member.objects.objects.update(ref, (info) => ({
        ...info,
        metadata: { ...info.metadata, by: client.region.name },
      }));
    },
  ],
  // Two winners would record contradictory expectations.
  race: [
    3,
    async (client) => {
      const key = { bucket: 'plain', name: passing(client, 'race', 8_000) };
      const { etag } = await put(client, key, { conditions: { ifNoneMatch: ['*'] } });
      client.history.add('stored', client.region, key, etag);
    },
  ],
};
