/** Issues, lists, ends and hands over share links and temporary URL keys. */
import { Buffer } from 'node:buffer';
import { assert, Failure, inParallel, isFailure, randomHex } from '#common';
import type { ListedCredential, Parent } from '#common/credentials';
import { type Container, isEndedKey, shareLinksOf, signingKeyNames, withShareLink } from '#objects';
import { accessRules } from '../access/caller.ts';
import type { AccessParts } from '../access/explain/bucket-access.ts';
import { ownerId } from '../s3/access/owner-id.ts';
import { listAll } from '../s3/list-records.ts';
import { accountsOfKeyUser } from '../swift/access/key-users.ts';
import { findLinkUseMs, useRecordOf } from '../swift/access/link-uses.ts';
import {
  findLink,
  isLinkEnded,
  linkIdOf,
  linkNameOf,
  linksOf,
  parseLink,
  type ShareLink,
} from '../swift/access/share-links.ts';
import {
  checkSigner,
  type KeyRow,
  keyIdOf,
  newSigner,
  recordOf,
  type SignerDirectory,
  type StoredSigner,
  storedSignerOf,
  withSigners,
} from '../swift/access/signing-keys.ts';
import type { BucketPath } from './bucket-admin.ts';

export interface NewLink extends BucketPath {
  readonly object: string;
  readonly expiresAtMs: number;
  /** The token of the user who will hold the link. */
  readonly token: string;
}

type Parts = Pick<AccessParts, 'objects' | 'clock' | 'random'> &
  SignerDirectory & { readonly linksMax: number };

const pageRows = 500;
const deletionsInFlightMax = 16;

/** `linksMax` is for the links of one project that have neither expired nor been ended. */
export function linkAdmin(given: AccessParts, linksMax = 10_000) {
  const parts = { ...given, linksMax, rules: accessRules(given.settings) };
  return {
    create: async (link: NewLink) => {
      const identity = await given.authenticator.validateToken(link.token);
      const signer = identity && (await newSigner(parts, { identity, account: link.account }));
      if (signer !== undefined) return await createLink(parts, link, signer);
      throw new Failure('denied', 'access-list-denied', 'The token has ended. Log in again');
    },
    /** With a container, only the links and keys that reach it. */
    list: (account: string, container?: string) => list(parts, account, container),
    /** The accounts in which the user has held a link or a key, or read a key. */
    accountsOf: (userId: string) => accountsOfKeyUser(parts.objects.records, userId),
    find: async (account: string, id: string) => {
      const link = await findLink(parts.objects.records, account, id.slice(account.length + 1));
      return link && (await describe(parts, { account, ...link }, fieldsOf({ ...link, id })));
    },
    end: (account: string, id: string) => deleteLink(parts, account, id.slice(account.length + 1)),
    /** Without `to`, the project becomes the holder. */
    handOver: (account: string, credential: ListedCredential, to: Parent | undefined) =>
      handOver(parts, { account, credential, to }),
  };
}

async function createLink(parts: Parts, wanted: NewLink, signer: StoredSigner) {
  const { objects, clock, random, linksMax } = parts;
  const { account, container, object } = wanted;
  const expiresS = Math.floor(wanted.expiresAtMs / 1000);
  if (expiresS * 1e6 <= clock.latestUs())
    throw new Failure('invalid', 'bad-arguments', 'The link would have expired. Give a later time');
  const bucket = await objects.containers.open(account, container);
  const oldest = await objects.records.list(linksOf(account), { limit: 16 });
  for (const { name } of oldest.entries)
    if (Number.parseInt(name, 10) * 1e6 < clock.earliestUs())
      await deleteLink(parts, account, name);
  const isFull = async () => (await objects.records.count(linksOf(account))) >= linksMax;
  if (await isFull()) await deleteEndedLinks(parts, account);
  if (await isFull()) {
    const message = `The project has ${linksMax} share links, which is the limit. End some, or use presigned URLs`;
    throw new Failure('conflict', 'too-many-links', message);
  }
  const signature = Buffer.from(random.bytes(32));
  const name = linkNameOf(expiresS, signature);
  const record = { ...signer.record, expiresAtMs: expiresS * 1000 };
  const link = {
    container,
    generation: await noteLink(parts, bucket, record.expiresAtMs),
    object,
    signer: { ...signer, record },
  };
  await objects.records.put(
    { ...linksOf(account), name },
    JSON.stringify(link satisfies ShareLink),
  );
  const query = `temp_url_sig=${signature.toString('hex')}&temp_url_expires=${expiresS}`;
  return { id: linkIdOf(account, name), query, expiresAtMs: record.expiresAtMs };
}

/** Returns the generation of the bucket's links. */
async function noteLink({ objects, random }: Parts, bucket: Container, expiresMs: number) {
  const noted = await objects.containers.update(bucket, (present) => ({
    system: withShareLink(present, randomHex(random, 8), expiresMs),
    isBinding: shareLinksOf(present) === undefined,
  }));
  const shared = shareLinksOf(noted);
  assert(shared !== undefined, 'a bucket with a new link has a generation');
  return shared.id;
}

async function deleteLink({ objects: { records } }: Parts, account: string, name: string) {
  await records.delete({ ...linksOf(account), name });
  await records.delete(useRecordOf(linkIdOf(account, name)));
}

/** The links are read before their buckets, so a new link never appears ended. */
async function deleteEndedLinks(parts: Parts, account: string): Promise<void> {
  const stored = [...(await listAll(parts.objects.records, linksOf(account)))];
  const links = stored.map(([name, text]) => ({ ...parseLink(text), name }));
  for (const [container, ofBucket] of Map.groupBy(links, (link) => link.container)) {
    const bucket = await findBucket(parts, account, container);
    const ended = ofBucket.filter((link) => bucket === undefined || isLinkEnded(link, bucket));
    await inParallel(ended, deletionsInFlightMax, ({ name }) => deleteLink(parts, account, name));
  }
}

const findBucket = ({ objects }: Pick<Parts, 'objects'>, account: string, name: string) =>
  objects.containers.open(account, name).catch((error: unknown) => {
    if (isFailure(error, 'missing')) return undefined;
    throw error;
  });

async function* bucketsOf(
  { objects }: Parts,
  account: string,
  only: string | undefined,
): AsyncGenerator<Container, void, void> {
  if (only !== undefined) return yield await objects.containers.open(account, only);
  for (let marker = '', more = true; more;) {
    const page = await objects.accounts.listContainers(account, { marker, limit: pageRows });
    for (const { name = '' } of page.entries) {
      marker = name;
      const bucket = await findBucket({ objects }, account, name);
      if (bucket !== undefined) yield bucket;
    }
    more = page.more;
  }
}

type Described = Pick<ListedCredential, 'kind' | 'id' | 'bucket' | 'object'>;

const fieldsOf = ({ id, container, object }: ShareLink & { readonly id: string }): Described => ({
  kind: 'share-link',
  id,
  bucket: container,
  object,
});

async function describe(
  parts: Parts,
  { account, signer }: { readonly account: string; readonly signer: StoredSigner | undefined },
  fields: Described,
): Promise<ListedCredential> {
  const record = recordOf(signer);
  return {
    ...fields,
    projectId: ownerId(account),
    record,
    state: (await checkSigner(parts, account, signer)).state,
    readers: signer?.readers,
    lastUsedAtMs: await findLinkUseMs(parts.objects.records, fields.id, record.createdAtMs),
    // Release 0.7 showed every key to all owners, and its records have no time.
    isKnownToProject:
      fields.kind === 'temporary-url-key' &&
      (record.parent === undefined || record.createdAtMs === undefined),
  };
}

async function list(parts: Parts, account: string, only: string | undefined) {
  const { objects } = parts;
  const listed: ListedCredential[] = [];
  const add = async (signer: StoredSigner | undefined, fields: Described) => {
    const described = await describe(parts, { account, signer }, fields);
    if (described.state !== 'expired') listed.push(described);
  };
  const addKeys = async (row: KeyRow, bucket: string | undefined, reached?: Container) => {
    for (const name of signingKeyNames) {
      const key = row.metadata[name];
      if (!key || (reached !== undefined && isEndedKey(reached, key))) continue;
      const id = keyIdOf(account, bucket, name);
      await add(storedSignerOf(row, name), { kind: 'temporary-url-key', id, bucket });
    }
  };
  const stored = [...(await listAll(objects.records, linksOf(account)))];
  const links = Map.groupBy(
    stored.map(([name, text]) => ({ ...parseLink(text), id: linkIdOf(account, name) })),
    (link) => link.container,
  );
  let reached: Container | undefined;
  for await (const bucket of bucketsOf(parts, account, only)) {
    if (only !== undefined) reached = bucket;
    await addKeys(bucket, bucket.name);
    for (const link of links.get(bucket.name) ?? [])
      if (!isLinkEnded(link, bucket)) await add(link.signer, fieldsOf(link));
  }
  await addKeys({ ...(await objects.accounts.get(account)), account }, undefined, reached);
  return listed;
}

interface HandOver {
  readonly account: string;
  readonly credential: ListedCredential;
  readonly to: Parent | undefined;
}

async function handOver(parts: Parts, { account, credential, to }: HandOver): Promise<void> {
  const { objects } = parts;
  const { kind, id, bucket, record } = credential;
  const signer = to && (await signerFor(parts, account, to));
  const name = id.slice(id.lastIndexOf('/') + 1);
  const { parent: _, ...terms } = record;
  const next = signer && { ...signer, record: { ...terms, parent: to } };
  if (kind === 'share-link') {
    const link = await findLink(objects.records, account, name);
    const text =
      link && JSON.stringify({ ...link, signer: next ?? { ...link.signer, record: terms } });
    return await objects.records.update(
      { ...linksOf(account), name },
      (present) => present && text,
    );
  }
  const change = ({ metadata, system }: Omit<KeyRow, 'account'>) => {
    const holder = recordOf(storedSignerOf({ metadata, system }, name)).parent;
    const key = metadata[name];
    // Another user has replaced the key meanwhile.
    if (!key || holder?.userId !== record.parent?.userId) return {};
    return {
      system: withSigners(system, { set: new Map([[name, key]]), removed: new Set() }, next),
    };
  };
  if (bucket === undefined) await objects.accounts.update(account, change);
  else await objects.containers.update(await objects.containers.open(account, bucket), change);
}

async function signerFor(parts: Parts, account: string, { userId, projectId }: Parent) {
  const identity = await parts.authenticator.findUser?.(userId, projectId);
  const signer = identity && (await newSigner(parts, { identity, account }));
  if (signer?.hasRole === true) return signer;
  const message = `The new holder needs the role member in project ${ownerId(account)}. Give it with \`pileus user role\``;
  throw new Failure('conflict', 'no-role', message);
}
