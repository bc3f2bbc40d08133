/** A bucket's effective access, from its Swift ACLs, S3 ACL, policy and Block Public Access. */

import { signal } from '@preact/signals';
import { p } from '../../i18n/pages.ts';
import type { Named } from '../../live/collection.ts';
import { call, fetchChecked, unless } from '../http.ts';
import { currentSession } from '../session.ts';
import { baseName, fetchXml, putXml, s3Path, swiftPath, xml, xmlAll, xmlText } from './requests.ts';

export const blockFlags = [
  'BlockPublicAcls',
  'IgnorePublicAcls',
  'BlockPublicPolicy',
  'RestrictPublicBuckets',
] as const;

export interface BucketAccess {
  /** `custom`: public in a way that the simple choices cannot express. */
  readonly level: 'closed' | 'read' | 'list' | 'custom' | 'unknown';
  readonly readAcl: readonly string[];
  readonly writeAcl: readonly string[];
  readonly blocked: readonly string[];
}

/** Rises with each change made here, so that badges reload at once. */
export const accessChanges = signal(0);
const isPublicEntry = (entry: string): boolean => /^(\.r:[^-]|\*:\*$)/.test(entry);

export const parseAcl = (text: string | null): readonly string[] =>
  (text ?? '').split(',').flatMap((entry) => entry.trim() || []);

export async function accessOf(bucket: string): Promise<BucketAccess> {
  const [{ headers }, status, block] = await Promise.all([
    fetchChecked(swiftPath(bucket), { method: 'HEAD', mayBeRefused: true }),
    fetchXml(`${s3Path(bucket)}?policyStatus`),
    unless(404, fetchXml(`${s3Path(bucket)}?publicAccessBlock`)),
  ]);
  const readAcl = parseAcl(headers.get('X-Container-Read'));
  const writeAcl = parseAcl(headers.get('X-Container-Write'));
  const blocked = blockFlags.filter((flag) => xmlText(block, flag) === 'true');
  const open = blocked.includes('IgnorePublicAcls')
    ? []
    : [...readAcl, ...writeAcl].filter(isPublicEntry);
  const access = { readAcl, writeAcl, blocked };
  if (xmlText(status, 'IsPublic') === 'true' || open.some((entry) => entry !== '.r:*'))
    return { ...access, level: 'custom' };
  if (open.length > 0)
    return { ...access, level: readAcl.includes('.rlistings') ? 'list' : 'read' };
  // Swift shows ACLs only to the owners of an account.
  return {
    ...access,
    level: currentSession.value?.roles.every((role) => role === 'reader') ? 'unknown' : 'closed',
  };
}

export async function setSwiftAcls(
  bucket: string,
  { readAcl, writeAcl }: Pick<BucketAccess, 'readAcl' | 'writeAcl'>,
): Promise<void> {
  await call(swiftPath(bucket), {
    method: 'POST',
    headers: { 'X-Container-Read': readAcl.join(','), 'X-Container-Write': writeAcl.join(',') },
    mayBeRefused: true,
  });
  accessChanges.value++;
}

export async function setPublicAccessBlock(
  bucket: string,
  flags: readonly string[],
): Promise<void> {
  await putXml(
    `${s3Path(bucket)}?publicAccessBlock`,
    xml(
      'PublicAccessBlockConfiguration',
      ...blockFlags.map((flag) => xml(flag, String(flags.includes(flag)))),
    ),
  );
  accessChanges.value++;
}

/** Block Public Access closes a bucket that a policy or S3 ACL opens, without changing those. */
export async function setAccessLevel(bucket: string, level: string): Promise<void> {
  const before = await accessOf(bucket);
  if (level === before.level || !['closed', 'read', 'list'].includes(level)) return;
  if (level !== 'closed' && before.blocked.some((flag) => flag.endsWith('Acls')))
    throw new Error(p.buckets.isBlocked);
  const kept = (acl: readonly string[]) =>
    acl.filter((entry) => !isPublicEntry(entry) && entry !== '.rlistings');
  const added = level === 'closed' ? [] : level === 'read' ? ['.r:*'] : ['.r:*', '.rlistings'];
  await setSwiftAcls(bucket, {
    readAcl: [...added, ...kept(before.readAcl)],
    writeAcl: kept(before.writeAcl),
  });
  if (level === 'closed' && (await accessOf(bucket)).level === 'custom')
    await setPublicAccessBlock(bucket, blockFlags);
}

export interface Grant extends Named {
  readonly permission: string;
}

export const grantsOf = async (bucket: string, key?: string): Promise<readonly Grant[]> =>
  xmlAll(await fetchXml(`${s3Path(bucket, key)}?acl`), 'Grant').map((grant, at) => ({
    id: String(at),
    name: baseName(xmlText(grant, 'URI')) || xmlText(grant, 'DisplayName') || xmlText(grant, 'ID'),
    permission: xmlText(grant, 'Permission'),
  }));

/** Empty without a policy. */
export const policyOf = async (bucket: string): Promise<string> =>
  (await unless(404, fetchChecked(`${s3Path(bucket)}?policy`, { mayBeRefused: true })))?.text() ??
  '';

export async function setPolicy(bucket: string, text: string): Promise<void> {
  await call(
    `${s3Path(bucket)}?policy`,
    text.trim() === '' ? { method: 'DELETE' } : { method: 'PUT', body: text, mayBeRefused: true },
  );
  accessChanges.value++;
}

export const policyDocument = (...statements: readonly object[]): string =>
  JSON.stringify({ Version: '2012-10-17', Statement: statements }, null, 2);

export const isWebsite = async (bucket: string): Promise<boolean> =>
  (await unless(404, fetchXml(`${s3Path(bucket)}?website`))) !== undefined;

/** As `pileus bucket set --website` does, it opens the bucket to visitors, or closes it. */
export async function setWebsite(bucket: string, isOn: boolean): Promise<void> {
  const path = `${s3Path(bucket)}?website`;
  if (!isOn) return setAccessLevel(bucket, 'closed').then(() => call(path, { method: 'DELETE' }));
  if ((await accessOf(bucket)).level === 'closed') await setAccessLevel(bucket, 'read');
  const index = xml('IndexDocument', xml('Suffix', 'index.html'));
  await putXml(
    path,
    xml('WebsiteConfiguration', index, xml('ErrorDocument', xml('Key', '404.html'))),
  );
}
