/**
 * Ends the links to a bucket: temporary URLs, presigned URLs and signed forms. Most are not stored,
 * so the bucket records the keys and the signing times of the ended links
 * (docs/formats/object-row.md).
 */
import { hash } from 'node:crypto';
import { type Static, Type } from 'typebox';
import { Value } from 'typebox/value';
import type { Fields } from '../fields.ts';
import type { Container } from './container-service.ts';

export type BucketFields = Pick<Container, 'metadata' | 'system'>;

export interface LinkEnding {
  readonly atMs: number;
  /** The metadata of the bucket's account, whose keys go on signing for its other buckets. */
  readonly ofAccount: Fields;
  /** Starts no ban on Signature Version 2, whose links then keep working. */
  readonly sparesV2?: boolean;
}

export const signingKeyNames: readonly string[] = ['temp-url-key', 'temp-url-key-2'];

const endedField = 'links-ended';
const Ended = Type.Object({
  atMs: Type.Number(),
  keys: Type.Array(Type.String()),
  allowsV2: Type.Optional(Type.Boolean()),
});
/** Every request may read the row, so the oldest keys are forgotten. */
const endedKeysMax = 32;

const sharedField = 'share-links';
const Shared = Type.Object({ id: Type.String(), untilMs: Type.Number(), endedMs: Type.Number() });

function endedOf({ [endedField]: text }: Fields) {
  return text === undefined ? undefined : Value.Parse(Ended, JSON.parse(text));
}

export function withLinksEnded(
  { metadata, system }: BucketFields,
  { atMs, ofAccount, sparesV2 }: LinkEnding,
): BucketFields {
  const before = endedOf(system);
  const keys = signingKeyNames.flatMap((name) => [metadata[name] || [], ofAccount[name] || []]);
  const newestFirst = [...keys.flat().map((key) => hash('sha256', key)), ...(before?.keys ?? [])];
  const ended = {
    atMs: Math.max(atMs, before?.atMs ?? 0),
    keys: [...new Set(newestFirst)].slice(0, endedKeysMax),
    ...(sparesV2 === true && !refusesV2Links({ metadata, system }) && { allowsV2: true }),
  };
  const { [sharedField]: _, ...rest } = system;
  const kept = Object.entries(metadata).filter(([name]) => !signingKeyNames.includes(name));
  return {
    metadata: Object.fromEntries(kept),
    system: { ...rest, [endedField]: JSON.stringify(ended) },
  };
}

/** The share links since the links were last ended. A link works only while it names this `id`. */
export function shareLinksOf(bucket: BucketFields): Static<typeof Shared> | undefined {
  const text = bucket.system[sharedField];
  const shared = text === undefined ? undefined : Value.Parse(Shared, JSON.parse(text));
  // Release 0.7 does not remove the field when it ends the links.
  return shared?.endedMs === (linksEndedMs(bucket) ?? 0) ? shared : undefined;
}

/** `newId` is used if the bucket has had no share link since its links were last ended. */
export function withShareLink(bucket: BucketFields, newId: string, expiresMs: number): Fields {
  const { id = newId, untilMs = 0 } = shareLinksOf(bucket) ?? {};
  const shared = { id, untilMs: Math.max(untilMs, expiresMs), endedMs: linksEndedMs(bucket) ?? 0 };
  return { ...bucket.system, [sharedField]: JSON.stringify(shared) };
}

/** Links that were signed with an access key up to this time are invalid. */
export const linksEndedMs = ({ system }: BucketFields): number | undefined => endedOf(system)?.atMs;

/**
 * Signature Version 2 has no time of signing, so ending the links refuses new Version 2 links too.
 */
export function refusesV2Links({ system }: BucketFields): boolean {
  const ended = endedOf(system);
  return ended !== undefined && ended.allowsV2 !== true;
}

/** The former links of Version 2 work again too, until the links are ended once more. */
export function withV2LinksAllowed(system: Fields): Fields {
  const ended = endedOf(system);
  return ended ? { ...system, [endedField]: JSON.stringify({ ...ended, allowsV2: true }) } : system;
}

/**
 * Whether the key has signed links that were ended, and that would work again if the key were set.
 */
export const isEndedKey = ({ system }: BucketFields, key: string): boolean =>
  endedOf(system)?.keys.includes(hash('sha256', key)) === true;

/** The keys of the account that sign for this bucket, by their names. */
export function accountKeysFor(bucket: BucketFields | undefined, ofAccount: Fields): Fields {
  const keys = signingKeyNames.flatMap((name) => {
    const key = ofAccount[name];
    return key && !(bucket && isEndedKey(bucket, key)) ? [[name, key]] : [];
  });
  return Object.fromEntries(keys);
}
