/**
 * Ends the links to a bucket: temporary URLs, presigned URLs and signed forms. No link is stored,
 * so the bucket records what they were signed with, and when (docs/formats/object-row.md).
 */
import { hash } from 'node:crypto';
import { Type } from 'typebox';
import { Value } from 'typebox/value';
import type { Fields } from '../fields.ts';
import type { Container } from './container-service.ts';

export type BucketFields = Pick<Container, 'metadata' | 'system'>;

export interface LinkEnding {
  readonly atMs: number;
  /** The metadata of the bucket's account, whose keys go on signing for its other buckets. */
  readonly ofAccount: Fields;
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

function endedOf({ [endedField]: text }: Fields) {
  return text === undefined ? undefined : Value.Parse(Ended, JSON.parse(text));
}

export function withLinksEnded(
  { metadata, system }: BucketFields,
  { atMs, ofAccount }: LinkEnding,
): BucketFields {
  const before = endedOf(system);
  const keys = signingKeyNames.flatMap((name) => [metadata[name] || [], ofAccount[name] || []]);
  const newestFirst = [...keys.flat().map((key) => hash('sha256', key)), ...(before?.keys ?? [])];
  const ended = {
    atMs: Math.max(atMs, before?.atMs ?? 0),
    keys: [...new Set(newestFirst)].slice(0, endedKeysMax),
  };
  const kept = Object.entries(metadata).filter(([name]) => !signingKeyNames.includes(name));
  return {
    metadata: Object.fromEntries(kept),
    system: { ...system, [endedField]: JSON.stringify(ended) },
  };
}

/** What was signed with an access key up to this time is void. */
export const linksEndedMs = ({ system }: BucketFields): number | undefined => endedOf(system)?.atMs;

/** Signature Version 2 has no time of signing, so ending the links refuses new ones too. */
export function refusesV2Links({ system }: BucketFields): boolean {
  const ended = endedOf(system);
  return ended !== undefined && ended.allowsV2 !== true;
}

/** The former links of Version 2 work again too, until the links are ended once more. */
export function withV2LinksAllowed(system: Fields): Fields {
  const ended = endedOf(system);
  return ended ? { ...system, [endedField]: JSON.stringify({ ...ended, allowsV2: true }) } : system;
}

/** Whether the key has signed links that were ended, and that would work again with it. */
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
