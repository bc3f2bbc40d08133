/** Recreates a bucket of MinIO with its rules, and starts the import of its objects. */
import { Failure, isFailure } from '#common';
import { allowsLess, canonicalForm } from './canonical-form.ts';
import {
  type BucketDocuments,
  isServedBucket,
  jsonObject,
  type MinioConfiguration,
  parseJson,
} from './minio-configuration.ts';
import { adminPath, type OwnApi } from './own-api.ts';
import { takenPolicy } from './source-address.ts';

export interface BucketParts {
  readonly api: OwnApi;
  readonly hasTrustedProxies: boolean;
  startImport(): Promise<void>;
  /** Creates a data key, unless it exists. */
  createKey(name: string): Promise<unknown>;
}

const anonymousOnly = 'MinIO:anonymous-only';
const ignoringPublicAcls =
  '<PublicAccessBlockConfiguration><IgnorePublicAcls>true</IgnorePublicAcls></PublicAccessBlockConfiguration>';
const kmsKeyElement = /<KMSMasterKeyID>(?:arn:aws:kms:)?([\w./:@=+-]{1,244})</;
const ownKeyEncryption =
  '<ServerSideEncryptionConfiguration><Rule><ApplyServerSideEncryptionByDefault><SSEAlgorithm>AES256</SSEAlgorithm></ApplyServerSideEncryptionByDefault></Rule></ServerSideEncryptionConfiguration>';

/**
 * A returned text is the reason why the bucket is skipped. Without its rules, the bucket would lose
 * its locks.
 */
export async function readDocuments(
  minio: Pick<MinioConfiguration, 'documents'>,
  bucket: string,
): Promise<BucketDocuments | string> {
  if (!isServedBucket(bucket)) return 'It is a folder whose name is not that of a bucket.';
  return await minio.documents(bucket).catch((error: unknown) => {
    if (isFailure(error) && error.facts.isDamaged === true) return `${error.sentence}.`;
    throw error;
  });
}

/** Returns why the bucket was skipped, or the rules that were skipped. */
export async function takeBucket(
  { api, hasTrustedProxies, startImport, createKey }: BucketParts,
  bucket: string,
  documents: BucketDocuments,
): Promise<string | string[]> {
  const refusal = await api.change(
    { method: 'PUT', path: `/${bucket}` },
    'BucketAlreadyOwnedByYou',
  );
  if (refusal !== undefined) return refusal;
  const notes: string[] = [];
  const put = async (name: string, body: string | undefined, path = `/${bucket}?${name}=`) => {
    const why = body === undefined ? undefined : await api.change({ method: 'PUT', path, body });
    if (why !== undefined) notes.push(`Its ${name} configuration was left. ${why}`);
  };
  const { encryption, versioning, policy, lifecycle, tagging, notification, quota } = documents;
  // A default bucket may be public here, and was made private in MinIO.
  const path = `/${bucket}?policy=`;
  if ((await api.find(path)) !== undefined) {
    const why = await api.change({ method: 'DELETE', path });
    if (why !== undefined) return `Its policy in Pileus would apply to the objects. ${why}`;
    if (policy === undefined)
      notes.push('The policy that it had in Pileus was removed, because it has none in MinIO.');
  }
  // MinIO ignores the public ACLs that its clients send.
  await put('publicAccessBlock', ignoringPublicAcls);
  // The default encryption applies to the copies, so it comes before the import.
  await put('encryption', encryption && ownKeyEncryption);
  if (encryption?.includes('aws:kms')) notes.push("It is encrypted with SSE-S3, not a KMS's key.");
  // The bucket's clients may name the key in their requests, with or without MinIO's prefix.
  const [, key] = kmsKeyElement.exec(encryption ?? '') ?? [];
  if (key !== undefined) for (const name of [key, `arn:aws:kms:${key}`]) await createKey(name);
  try {
    await startImport();
  } catch (error) {
    if (isFailure(error) && error.code === 'import-refused') return `${error.sentence}.`;
    throw error;
  }
  await put('versioning', versioning?.includes('<Status>') ? versioning : undefined);
  const anonymous = policy && policyForAnonymous(policy, notes);
  const taken = anonymous ? takenPolicy(anonymous, hasTrustedProxies) : undefined;
  notes.push(...(taken?.notes ?? []));
  await put('policy', taken?.text);
  await put('tagging', tagging?.includes('<Tag>') ? tagging : undefined);
  await put('notification', notification?.includes('<Event>') ? notification : undefined);
  await put('quota', quota && quotaOf(quota), adminPath('set-bucket-quota', { bucket }));
  if (lifecycle !== undefined) notes.push(...(await takeLifecycle(api, bucket, lifecycle)));
  if (documents.replication?.includes('<Rule>'))
    notes.push('Its replication rules were left. See docs/user/replication.md.');
  return notes;
}

/**
 * Removes the policy that was migrated, if MinIO's policy now allows less. True if it was removed.
 */
export async function revokePublicAccess(
  api: OwnApi,
  bucket: string,
  { policy }: BucketDocuments,
  { hasTrustedProxies = false } = {},
) {
  const anonymous = policy && policyForAnonymous(policy, []);
  const current = anonymous && takenPolicy(anonymous, hasTrustedProxies).text;
  const path = `/${bucket}?policy=`;
  const text = await api.readConfiguration(path);
  const present = parseJson(text);
  if (present.Id !== anonymousOnly) return false;
  if (current && !(/"Effect":\s*"Allow"/i.test(text) && allowsLess(parseJson(current), present)))
    return false;
  return mustSucceed(
    `the policy of bucket ${bucket}`,
    await api.change({ method: 'DELETE', path }),
  );
}

/** MinIO applies a bucket policy only to anonymous requests, and with this `Id` so does Pileus. */
function policyForAnonymous(text: string, notes: string[]): string | undefined {
  const { Version, Statement } = parseJson(text);
  if (Statement === undefined) return text;
  const all = [Statement].flat().map(jsonObject);
  const statements = all.filter(({ Principal }) => JSON.stringify(Principal)?.includes('"*"'));
  if (statements.length < all.length)
    notes.push('Statements of its policy that name users were left. MinIO ignores them.');
  if (statements.length === 0) return undefined;
  return JSON.stringify({ Version, Id: anonymousOnly, Statement: statements });
}

function quotaOf(text: string): string | undefined {
  const { size, quota } = parseJson(text);
  return size || quota ? JSON.stringify({ size: size || quota }) : undefined;
}

/** A rule that Pileus refuses, such as a transition to a tier, does not keep out the others. */
async function takeLifecycle(api: OwnApi, bucket: string, document: string): Promise<string[]> {
  const put = (rules: readonly string[]) => putRules(api, bucket, rules);
  const rules = rulesOf(document);
  if (rules.length === 0 || (await put(rules)) === undefined) return [];
  const [kept, notes]: [string[], string[]] = [[], []];
  for (const rule of rules) {
    const refusal = await put([...kept, rule]);
    if (refusal === undefined) kept.push(rule);
    else notes.push(`Its lifecycle rule ${/<ID>([^<]*)/.exec(rule)?.[1]} was left. ${refusal}`);
  }
  return notes;
}

export const disabledRulesNote =
  'Its lifecycle rules that differ from those of the source were disabled. Correct and enable them.';

/** Rules apply once the import ends, and must not delete what MinIO keeps. True if any differed. */
export async function disableOutdatedRules(
  api: OwnApi,
  bucket: string,
  { lifecycle = '' }: BucketDocuments,
) {
  const current = new Set(rulesOf(lifecycle).map(canonicalForm));
  const present = rulesOf(await api.readConfiguration(`/${bucket}?lifecycle=`));
  const next = present.map((rule) =>
    current.has(canonicalForm(rule)) ? rule : rule.replace('<Status>Enabled<', '<Status>Disabled<'),
  );
  if (next.join() === present.join()) return false;
  return mustSucceed(`lifecycle rules of bucket ${bucket}`, await putRules(api, bucket, next));
}

function mustSucceed(what: string, refusal: string | undefined): true {
  if (refusal === undefined) return true;
  const message = `Could not turn off ${what}, which the source no longer has. ${refusal} Do that in Pileus, and the migration continues`;
  throw new Failure('busy', 'migration-stalled', message);
}

const rulesOf = (document: string): string[] =>
  document
    // The name in older releases.
    .replace(/(<\/?)Max(NoncurrentVersions>)/g, '$1Newer$2')
    .split('<Rule>')
    .slice(1)
    .map((rest) => `<Rule>${rest.split('</Rule>')[0]}</Rule>`);

function putRules(api: OwnApi, bucket: string, rules: readonly string[]) {
  const body = `<LifecycleConfiguration>${rules.join('')}</LifecycleConfiguration>`;
  return api.change({ method: 'PUT', path: `/${bucket}?lifecycle=`, body });
}
