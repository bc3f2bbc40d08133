/** Creates, deletes and configures buckets. */

import { p } from '../../i18n/pages.ts';
import { Collection, type Named } from '../../live/collection.ts';
import { regionPolicies, regions } from '../cluster/regions.ts';
import { call, fetchChecked, hasStatus, unless } from '../http.ts';
import { isOperator } from '../session.ts';
import { fetchXml, putXml, s3Path, swiftPath, xml, xmlText } from './requests.ts';

export const storagePolicies = new Collection<Named & { readonly default?: boolean }>(async () => {
  const { swift } = await call<{ swift: { policies: readonly { name: string }[] } }>(
    '/api/object-store/info',
  );
  const here = (await regions.get()).find(({ local }) => local)?.name;
  const spanning = (here === undefined ? [] : await regionPolicies())
    .filter((policy) => policy.regions.some((name) => name === here))
    .map((policy) => ({
      name: policy.name,
      detail: p.replication.inRegions(policy.regions.join(', ')),
    }));
  const local = swift.policies.filter(
    ({ name }) => !spanning.some((policy) => policy.name === name),
  );
  // A code decides what the data costs and survives, so only the operator introduces a code.
  const { erasure_code: best } = isOperator()
    ? await call<{ erasure_code: { k: number; m: number } | null }>('/api/control/v1/erasure-code')
    : { erasure_code: null };
  const coded = best && {
    name: `ec-${best.k}-${best.m}`,
    detail: `${p.buckets.erasure} ${best.k}+${best.m}`,
  };
  return [...local, ...(coded ? [coded] : []), ...spanning].map((policy) => ({
    ...policy,
    id: policy.name,
  }));
});

export function findBuiltInCode(policy: string): { k: number; m: number } | undefined {
  const [, k, m] = /^ec-(\d+)-(\d+)$/.exec(policy) ?? [];
  return k === undefined ? undefined : { k: Number(k), m: Number(m) };
}

interface BucketSpec {
  readonly name: string;
  readonly policy: string;
  readonly versioning: boolean;
  readonly objectLock: boolean;
}

export async function createBucket({ name, policy }: BucketSpec): Promise<void> {
  const code = findBuiltInCode(policy);
  if (code)
    await call(`/api/control/v1/buckets/${encodeURIComponent(name)}/erasure-code`, {
      method: 'PUT',
      body: code,
    });
  else
    await call(policy ? swiftPath(name) : s3Path(name), {
      method: 'PUT',
      headers: policy ? { 'X-Storage-Policy': policy } : {},
      mayBeRefused: true,
    });
}

/** The second step of a creation, which can be repeated. */
export async function configureBucket({ name, versioning, objectLock }: BucketSpec): Promise<void> {
  if (objectLock) await enableObjectLock(name);
  else if (versioning) await setVersioning(name, true);
}

export interface BucketInfo {
  readonly count: number;
  readonly bytes: number;
  readonly created: string;
  readonly storagePolicy: string;
  readonly quotaBytes: number | undefined;
  readonly quotaCount: number | undefined;
  readonly versioning: string;
  readonly syncTo: string | null;
}

const quotaHeaders = {
  bytes: 'X-Container-Meta-Quota-Bytes',
  count: 'X-Container-Meta-Quota-Count',
};

export async function bucketInfo(bucket: string): Promise<BucketInfo> {
  const { headers } = await fetchChecked(swiftPath(bucket), { method: 'HEAD', mayBeRefused: true });
  const number = (name: string) => (headers.has(name) ? Number(headers.get(name)) : undefined);
  // A bucket policy may deny this call, and its owner must still get to the policy editor.
  const versioning = await unless(403, fetchXml(`${s3Path(bucket)}?versioning`));
  return {
    count: number('X-Container-Object-Count') ?? 0,
    bytes: number('X-Container-Bytes-Used') ?? 0,
    created: new Date((number('X-Timestamp') ?? 0) * 1_000).toISOString(),
    storagePolicy: headers.get('X-Storage-Policy') ?? '',
    syncTo: headers.get('X-Container-Sync-To'),
    quotaBytes: number(quotaHeaders.bytes),
    quotaCount: number(quotaHeaders.count),
    versioning: versioning ? xmlText(versioning, 'Status') || 'Disabled' : 'Unknown',
  };
}

/** An empty value removes that quota. */
export const setBucketQuota = (
  bucket: string,
  { bytes, count }: Partial<Record<keyof typeof quotaHeaders, string | undefined>>,
): Promise<void> =>
  call(swiftPath(bucket), {
    method: 'POST',
    headers: {
      ...(bytes !== undefined && { [quotaHeaders.bytes]: bytes }),
      ...(count !== undefined && { [quotaHeaders.count]: count }),
    },
  });

export const setVersioning = (bucket: string, isEnabled: boolean): Promise<void> =>
  putXml(
    `${s3Path(bucket)}?versioning`,
    xml('VersioningConfiguration', xml('Status', isEnabled ? 'Enabled' : 'Suspended')),
  );

export interface DefaultEncryption {
  readonly algorithm: string;
  readonly keyId: string;
}

/** Null if the bucket has no default. */
export async function encryptionOf(bucket: string): Promise<DefaultEncryption | null> {
  const found = await unless(404, fetchXml(`${s3Path(bucket)}?encryption`));
  return found === undefined
    ? null
    : { algorithm: xmlText(found, 'SSEAlgorithm'), keyId: xmlText(found, 'KMSMasterKeyID') };
}

export function setEncryption(bucket: string, isOn: boolean): Promise<void> {
  const path = `${s3Path(bucket)}?encryption`;
  if (!isOn) return call(path, { method: 'DELETE' });
  const rule = xml(
    'Rule',
    xml('ApplyServerSideEncryptionByDefault', xml('SSEAlgorithm', 'AES256')),
  );
  return putXml(path, xml('ServerSideEncryptionConfiguration', rule));
}

export interface DefaultRetention {
  /** Empty without a default. */
  readonly mode: string;
  readonly period: string;
  readonly unit: string;
}

/** Null if Object Lock is off. */
export async function objectLockOf(bucket: string): Promise<DefaultRetention | null> {
  const lock = await unless(404, fetchXml(`${s3Path(bucket)}?object-lock`));
  return lock === undefined
    ? null
    : {
        mode: xmlText(lock, 'Mode'),
        period: xmlText(lock, 'Days, Years'),
        unit: xmlText(lock, 'Years') ? 'Years' : 'Days',
      };
}

const setObjectLock = (bucket: string, { mode, period, unit }: DefaultRetention): Promise<void> =>
  putXml(
    `${s3Path(bucket)}?object-lock`,
    xml(
      'ObjectLockConfiguration',
      xml('ObjectLockEnabled', 'Enabled'),
      mode !== '' && xml('Rule', xml('DefaultRetention', xml('Mode', mode), xml(unit, period))),
    ),
  );

export async function changeDefaultRetention(
  bucket: string,
  changed: Partial<DefaultRetention>,
): Promise<void> {
  const stored = await objectLockOf(bucket);
  await setObjectLock(bucket, { mode: '', period: '', unit: 'Days', ...stored, ...changed });
}

export async function enableObjectLock(bucket: string): Promise<void> {
  await setVersioning(bucket, true);
  await setObjectLock(bucket, { mode: '', period: '', unit: '' });
}

/** Bucket names are shared by all projects. */
export async function isNameTaken(bucket: string): Promise<boolean> {
  try {
    await unless(403, fetchChecked(s3Path(bucket), { method: 'HEAD', mayBeRefused: true }));
    return true;
  } catch (error) {
    if (hasStatus(error, 404)) return false;
    throw error;
  }
}
