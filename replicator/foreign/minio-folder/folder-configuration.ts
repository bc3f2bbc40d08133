/** Reads the configuration of buckets and IAM from `.minio.sys`. */
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { Failure, isFailure } from '#common';
import { sourceFailure } from '#objects';
import {
  type BucketDocuments,
  type IamExport,
  jsonObject,
  type MinioConfiguration,
  parseIamExport,
} from '../migration/minio-configuration.ts';
import { type Drive, systemBucket } from './drive.ts';
import { asBytes, asMap, Malformed, MessagePack } from './message-pack.ts';
import { holdsRustFsData, rustFsRefusal } from './rustfs.ts';
import { takeCensus } from './take-census.ts';

const documentBytesMax = 16 * 2 ** 20;

const documentFields = {
  versioning: 'VersioningConfigXML',
  'object-lock': 'ObjectLockConfigXML',
  encryption: 'EncryptionConfigXML',
  policy: 'PolicyConfigJSON',
  lifecycle: 'LifecycleConfigXML',
  tagging: 'TaggingConfigXML',
  notification: 'NotificationConfigXML',
  replication: 'ReplicationConfigXML',
  quota: 'QuotaConfigJSON',
} as const satisfies Record<keyof BucketDocuments, string>;

/** The folder can be migrated only through a running MinIO. */
export const needsMinio = ({ root }: Drive, why: string): Failure =>
  new Failure(
    'conflict',
    'minio-data',
    `${root} ${why}, which Pileus cannot read and has left untouched. Keep MinIO running on it, start Pileus on an empty folder or volume with the same root user, and set PILEUS_MIGRATE_FROM=http://MINIO-HOST:9000 (see docs/operator/migrate.md)`,
  );

export async function checkFormat(drive: Drive): Promise<void> {
  if (holdsRustFsData(drive.root)) throw rustFsRefusal(drive.root);
  const path = join(systemBucket, 'format.json');
  const { format, xl } = await decoded(drive, path, async () => {
    const file = await drive.readFile(path, documentBytesMax);
    if (file === undefined) throw new Malformed('it does not exist');
    return jsonOf(file);
  });
  if (format === 'fs') throw needsMinio(drive, "is in MinIO's filesystem mode");
  const drives = [jsonObject(xl).sets].flat(2).length;
  if (drives > 1) throw needsMinio(drive, `is one of ${drives} drives of a MinIO`);
  if (format !== 'xl-single' && format !== 'xl') throw needsMinio(drive, 'has an unknown format');
}

export function folderConfiguration(drive: Drive): MinioConfiguration {
  return {
    buckets: async () => {
      await checkFormat(drive);
      return (await drive.namesIn('')).filter((name) => /^[a-z0-9][a-z0-9.-]+[a-z0-9]$/.test(name));
    },
    documents: (bucket) => readBucketDocuments(drive, bucket),
    iam: () => readIam(drive),
    census: (buckets, signal) => takeCensus(drive, buckets, signal),
  };
}

/** MinIO keeps its configuration as objects. */
async function readSystemObject(drive: Drive, key: string): Promise<Buffer | undefined> {
  const [{ object } = {}] = await drive.versions(systemBucket, key);
  if (object === undefined) return undefined;
  if (object.size > documentBytesMax) throw new Malformed('it is too large');
  return await buffer(drive.read({ bucket: systemBucket, key, object }, 0, object.size));
}

export function readBucketDocuments(drive: Drive, bucket: string): Promise<BucketDocuments> {
  const key = `buckets/${bucket}/.metadata.bin`;
  return decoded(drive, join(systemBucket, key), async () => {
    const file = await readSystemObject(drive, key);
    if (file === undefined) return await checkReadable(drive, bucket).then(() => ({}));
    if (file.toString('hex', 0, 4) !== '01000100') throw new Malformed('its format is unknown');
    const record = asMap(new MessagePack(file.subarray(4)).next(), 'content');
    const texts = Object.entries(documentFields).map(
      ([name, field]) => [name, asBytes(record.get(field), field).toString()] as const,
    );
    return Object.fromEntries(texts.filter(([, text]) => text !== ''));
  });
}

/** A folder that MinIO has no record of may be another program's, and must not stop the rest. */
async function checkReadable(drive: Drive, folder: string): Promise<void> {
  await drive.namesIn(folder).catch((cause: unknown) => {
    if (!isFailure(cause) || cause.facts.isDenied !== true) throw cause;
    const message = `Cannot read ${join(drive.root, folder)}: EACCES. MinIO has no record of such a bucket. If it has objects, copy them with a client`;
    throw sourceFailure(message, { cause, facts: { isDamaged: true } });
  });
}

async function readIam(drive: Drive): Promise<IamExport> {
  const readAll = async (folder: string, suffix: string) => {
    const prefix = `config/iam/${folder}/`;
    const found = new Map<string, Readonly<Record<string, unknown>>>();
    for await (const { key } of drive.keys(systemBucket, { prefix, marker: '' })) {
      if (!key.endsWith(suffix)) continue;
      await decoded(drive, join(systemBucket, key), async () => {
        const file = await readSystemObject(drive, key);
        if (file && isOfKms(file))
          throw needsMinio(drive, 'has users that are encrypted with a key of the KMS');
        if (file) found.set(key.slice(prefix.length, -suffix.length), jsonOf(file));
      });
    }
    return found;
  };
  const each = async (folder: string, suffix: string, map = (json: Json): unknown => json) =>
    Object.fromEntries([...(await readAll(folder, suffix))].map(([n, json]) => [n, map(json)]));
  const iam = parseIamExport({
    policies: await each('policies', '/policy.json', (json) => json.Policy ?? json),
    users: await each('users', '/identity.json', (json) => json.credentials),
    groups: await each('groups', '/members.json'),
    svcaccts: await each('service-accounts', '/identity.json', serviceAccountOf),
    user_mappings: await each('policydb/users', '.json'),
    group_mappings: await each('policydb/groups', '.json'),
    stsuser_mappings: await each('policydb/sts-users', '.json'),
  });
  return { ...iam, isRootOff: await isRootOff(drive) };
}

function isRootOff(drive: Drive): Promise<boolean> {
  const key = 'config/config.json';
  return decoded(drive, join(systemBucket, key), async () => {
    const file = await readSystemObject(drive, key);
    // With a KMS, a folder that has service accounts is refused.
    if (file === undefined || isOfKms(file)) return false;
    const settings = [jsonObject(jsonOf(file).api)._].flat().map(jsonObject);
    return settings.some(({ key, value }) => key === 'root_access' && value && value !== 'on');
  });
}

/** The version of the KMS's envelope, and the length of its header. */
const isOfKms = (file: Buffer): boolean => file[0] === 1 && file[5] === '{'.charCodeAt(0);

type Json = Readonly<Record<string, unknown>>;

/**
 * A service account's policy is a claim of its token. A token that cannot be read leaves no parent.
 */
function serviceAccountOf(identity: Json): unknown {
  const credentials = jsonObject(identity.credentials);
  const payload = String(credentials.sessionToken).split('.')[1] ?? '';
  const claims = jsonOrUndefined(Buffer.from(payload, 'base64url'));
  return { ...credentials, claims, parent: claims && credentials.parentUser };
}

function jsonOrUndefined(bytes: Buffer): Json | undefined {
  try {
    return jsonObject(JSON.parse(bytes.toString()));
  } catch {
    // The parser's message would quote a secret.
    return undefined;
  }
}

function jsonOf(file: Buffer): Json {
  const json = jsonOrUndefined(file);
  if (json === undefined) throw new Malformed('it is not JSON');
  return json;
}

const decoded = <T>(drive: Drive, path: string, read: () => Promise<T>): Promise<T> =>
  read().catch((error: unknown) => {
    throw drive.unreadable(path, error);
  });
