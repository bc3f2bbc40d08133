/** What strangers can read of a bucket, and its ACLs, policy and Block Public Access. */

import { signal } from '@preact/signals';
import type { ListChange } from '../../components/fields.tsx';
import { w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import type { Named } from '../../live/collection.ts';
import { type Call, call, fetchChecked, unless } from '../http.ts';
import { baseName, fetchXml, putXml, s3Path, swiftPath, xml, xmlAll, xmlText } from './requests.ts';

export const blockFlags = [
  'BlockPublicAcls',
  'IgnorePublicAcls',
  'BlockPublicPolicy',
  'RestrictPublicBuckets',
] as const;

/** The levels that can be chosen. The other levels result from policies, ACLs and links. */
export const chosenLevels = ['off', 'read', 'list'] as const;

/** As the server decides it, also for `pileus bucket show`. */
export interface BucketAccess {
  readonly level: (typeof chosenLevels)[number] | 'links' | 'per-object' | 'custom';
  readonly is_website: boolean;
  readonly refuses_v2_links?: boolean;
}

export interface AccessSettings {
  readonly readAcl: readonly string[];
  readonly writeAcl: readonly string[];
  readonly blocked: readonly string[];
}

/** Rises with each change made here, so that badges reload at once. */
export const accessChanges = signal(0);

const ask = <T = { public_access: BucketAccess }>(bucket: string, what: string, options?: Call) =>
  call<T>(`/api/control/v1/buckets/${encodeURIComponent(bucket)}/${what}`, {
    ...options,
    mayBeRefused: true,
  });

export const accessOf = async (bucket: string): Promise<BucketAccess> =>
  (await ask(bucket, 'public-access')).public_access;

/** For a browser that reaches S3 at `endpoint`. */
export async function websiteUrlOf(bucket: string, endpoint: string): Promise<string | undefined> {
  type Answer = { public_access: { website_urls?: string[] } };
  const what = `public-access?${new URLSearchParams({ endpoint })}`;
  return (await ask<Answer>(bucket, what)).public_access.website_urls?.[0];
}

async function changeAccess(bucket: string, what: string, body: object, isClosing: boolean) {
  const { public_access } = await ask(bucket, what, { method: 'PUT', body });
  accessChanges.value++;
  if (isClosing && public_access.level === 'custom') throw new Error(p.buckets.stillOpen);
}

export const setAccessLevel = (bucket: string, level: string): Promise<void> =>
  changeAccess(bucket, 'public-access', { level, keep_links: true }, level === 'off');

/** Also opens the bucket to visitors, or makes it private. */
export const setWebsite = (bucket: string, enabled: boolean): Promise<void> =>
  changeAccess(bucket, 'website', { enabled, keep_links: true }, !enabled);

export async function endLinks(bucket: string): Promise<void> {
  await ask<void>(bucket, 'links', { method: 'DELETE' });
  accessChanges.value++;
}

export async function allowV2Links(bucket: string): Promise<void> {
  await ask<void>(bucket, 'v2-links-ban', { method: 'DELETE' });
  accessChanges.value++;
}

const parseAcl = (text: string | null): readonly string[] =>
  (text ?? '').split(',').flatMap((entry) => entry.trim() || []);

export async function accessSettingsOf(bucket: string): Promise<AccessSettings> {
  const [{ headers }, block] = await Promise.all([
    fetchChecked(swiftPath(bucket), { method: 'HEAD', mayBeRefused: true }),
    unless(404, fetchXml(`${s3Path(bucket)}?publicAccessBlock`)),
  ]);
  return {
    readAcl: parseAcl(headers.get('X-Container-Read')),
    writeAcl: parseAcl(headers.get('X-Container-Write')),
    blocked: blockFlags.filter((flag) => xmlText(block, flag) === 'true'),
  };
}

export async function setSwiftAcls(
  bucket: string,
  { read, write }: { readonly read?: string; readonly write?: string },
): Promise<void> {
  await call(swiftPath(bucket), {
    method: 'POST',
    headers: {
      ...(read !== undefined && { 'X-Container-Read': parseAcl(read).join() }),
      ...(write !== undefined && { 'X-Container-Write': parseAcl(write).join() }),
    },
    mayBeRefused: true,
  });
  accessChanges.value++;
}

export async function setPublicAccessBlock(bucket: string, change: ListChange): Promise<void> {
  const flags = change((await accessSettingsOf(bucket)).blocked);
  await putXml(
    `${s3Path(bucket)}?publicAccessBlock`,
    xml(
      'PublicAccessBlockConfiguration',
      ...blockFlags.map((flag) => xml(flag, String(flags.includes(flag)))),
    ),
  );
  accessChanges.value++;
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

export async function setPolicy(bucket: string, text: string, loaded: string): Promise<void> {
  if ((await policyOf(bucket)) !== loaded) throw new Error(w.changedMeanwhile);
  await call(
    `${s3Path(bucket)}?policy`,
    text.trim() === '' ? { method: 'DELETE' } : { method: 'PUT', body: text, mayBeRefused: true },
  );
  accessChanges.value++;
}

export const policyDocument = (...statements: readonly object[]): string =>
  JSON.stringify({ Version: '2012-10-17', Statement: statements }, null, 2);
