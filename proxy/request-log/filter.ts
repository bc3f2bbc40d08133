/** Which records of the request log a search wants. */

import type { Buffer } from 'node:buffer';
import { hash } from 'node:crypto';
import { addressMatcher } from './addresses.ts';
import type { RequestRecord } from './blocks.ts';

export interface RequestFilter {
  readonly id?: string | undefined;
  readonly key?: string | undefined;
  /** This field and the next take a name or an ID. */
  readonly user?: string | undefined;
  readonly project?: string | undefined;
  readonly bucket?: string | undefined;
  /** The start of an object's name. */
  readonly prefix?: string | undefined;
  readonly action?: string | undefined;
  /** An IP address or a network. */
  readonly address?: string | undefined;
  /** Such as `403`, or `5xx` for a class. */
  readonly status?: string | undefined;
  readonly refused?: boolean | undefined;
  readonly slowerMs?: number | undefined;
  readonly sinceMs?: number | undefined;
  readonly untilMs?: number | undefined;
}

/** The logged form of an invalid key, which may be a secret that was typed in the key's place. */
export const keyDigest = (accessKey: string): string => digestOfHash(hash('sha256', accessKey));

export const digestOfHash = (hex: string): string => `sha256:${hex.slice(0, 16)}`;

/** False if no record of the block with this JSON matches. Much cheaper than parsing it. */
export function mayMatch(json: Buffer, filter: RequestFilter): boolean {
  const { id, key, user, project, bucket, prefix, refused } = filter;
  const has = (text: string | undefined) =>
    text === undefined || json.includes(JSON.stringify(text).slice(1, -1));
  return (
    [id, user, project, bucket, prefix].every(has) &&
    (key === undefined || has(key) || has(keyDigest(key))) &&
    (refused !== true || has('refusal'))
  );
}

export function matcherOf(filter: RequestFilter): (record: RequestRecord) => boolean {
  const { id, key, user, project, bucket, prefix = '', address, refused, slowerMs = 0 } = filter;
  const { sinceMs = 0, untilMs = Number.POSITIVE_INFINITY } = filter;
  const digest = key === undefined ? undefined : keyDigest(key);
  const status = filter.status?.replace(/x+$/i, '') ?? '';
  const action = filter.action?.toLowerCase().replace(/^s3:/, '');
  const isAmong = (wanted: string | undefined, ...texts: (string | undefined)[]) =>
    wanted === undefined || texts.includes(wanted);
  const isAction = (does: string) => {
    const name = does.toLowerCase().replace(/^s3:/, '');
    // Further objects have the name of a permission, which is a different permission for a version.
    return isAmong(action, name, name.replace(/objectversion$/, 'object'));
  };
  const isWanted = (does: string, inBucket: string, object: string) =>
    isAction(does) && isAmong(bucket, inBucket) && object.startsWith(prefix);
  const isFrom = address === undefined ? () => true : addressMatcher(address);
  const isInSpan = (atMs: number) => atMs >= sinceMs && atMs <= untilMs;
  return (one) =>
    isAmong(id, one.id) &&
    (isAmong(key, one.key, one.session) || one.key === digest) &&
    isAmong(user, one.user, one.user_id) &&
    isAmong(project, one.project, one.project_id) &&
    isFrom(one.address) &&
    String(one.status).startsWith(status) &&
    (refused !== true || one.refusal !== undefined) &&
    one.total_ms >= slowerMs &&
    (isWanted(one.action, one.bucket, one.object) ||
      one.others?.some((other) => isWanted(...other)) === true ||
      one.deletions?.some(
        ([did, inBucket, object]) =>
          did === 'destroyed' && isWanted('DeleteObjectVersion', inBucket, object),
      ) === true) &&
    isInSpan(Date.parse(one.time));
}
