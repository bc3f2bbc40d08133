/** Container sync realms: clusters that share a key, and the valid sync targets. */
import { createHmac, timingSafeEqual } from 'node:crypto';
import { refusal } from '../refusal.ts';
import type { SwiftSettings } from '../settings.ts';

type SyncSettings = Pick<SwiftSettings, 'syncRealms' | 'syncCluster'>;

const findValue = ({ syncRealms }: SyncSettings, realm: string, cluster: string) =>
  syncRealms.findLast(
    (one) => one.realm === realm.toLowerCase() && one.cluster === cluster.toLowerCase(),
  )?.value;

export const findRealmKey = (settings: SyncSettings, realm: string): string | undefined =>
  findValue(settings, realm, '');

/** A remote container, and the key that authenticates writes to its cluster. */
export interface SyncTarget {
  readonly realm: string;
  /** `/v1/account/container` at the remote cluster. */
  readonly path: string;
  readonly url: string;
}

/** `//realm/cluster/account/container`. */
export function parseSyncTo(value: string, settings: SyncSettings): SyncTarget | string {
  const [, realm, cluster, account, container] =
    /^\/\/([^/]+)\/([^/]+)\/([^/]+)\/([^/]+)$/.exec(value.trim()) ?? [];
  if (!realm || !cluster || !account || !container)
    return `Invalid X-Container-Sync-To format ${JSON.stringify(value)}`;
  if (findRealmKey(settings, realm) === undefined)
    return `No realm key for ${JSON.stringify(realm)}`;
  const endpoint = findValue(settings, realm, cluster);
  if (endpoint === undefined)
    return `No cluster endpoint for ${JSON.stringify(realm)} ${JSON.stringify(cluster)}`;
  const location = `${account}/${container}`;
  const { pathname } = new URL(endpoint);
  return {
    realm,
    path: `${pathname.replace(/\/+$/, '')}/${location}`,
    url: `${endpoint}/${location}`,
  };
}

export function checkSyncTo(value: string, settings: SyncSettings): string {
  if (value === '') return '';
  const target = parseSyncTo(value, settings);
  if (typeof target === 'string') throw refusal('bad-request', target);
  return value.trim();
}

export interface SyncSigned {
  readonly method: string;
  /** Decoded. */
  readonly path: string;
  readonly timestamp: string;
  readonly nonce: string;
  readonly realmKey: string;
  readonly userKey: string;
}

export function syncSignature(signed: SyncSigned): string {
  const { method, path, timestamp, nonce, realmKey, userKey } = signed;
  const text = [method, path, timestamp, nonce, userKey].join('\n');
  return createHmac('sha1', realmKey).update(text).digest('hex');
}

export function isSameText(a: string, b: string): boolean {
  const [first, second] = [Buffer.from(a), Buffer.from(b)];
  return first.length === second.length && timingSafeEqual(first, second);
}
