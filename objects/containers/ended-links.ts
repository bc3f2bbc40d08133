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
const Ended = Type.Object({ atMs: Type.Number(), accountKeys: Type.Array(Type.String()) });

function endedOf({ [endedField]: text }: Fields) {
  return text === undefined ? undefined : Value.Parse(Ended, JSON.parse(text));
}

export function withLinksEnded(
  { metadata, system }: BucketFields,
  { atMs, ofAccount }: LinkEnding,
): BucketFields {
  const keys = signingKeyNames.flatMap((name) => ofAccount[name] || []);
  const ended = {
    atMs: Math.max(atMs, endedOf(system)?.atMs ?? 0),
    accountKeys: keys.map((key) => hash('sha256', key)),
  };
  const kept = Object.entries(metadata).filter(([name]) => !signingKeyNames.includes(name));
  return {
    metadata: Object.fromEntries(kept),
    system: { ...system, [endedField]: JSON.stringify(ended) },
  };
}

/** What was signed with an access key up to this time is void. */
export const linksEndedMs = ({ system }: BucketFields): number | undefined => endedOf(system)?.atMs;

/** The keys of the account that sign for this bucket, by their names. */
export function accountKeysFor(bucket: BucketFields | undefined, ofAccount: Fields): Fields {
  const ended = (bucket && endedOf(bucket.system)?.accountKeys) ?? [];
  const keys = signingKeyNames.flatMap((name) => {
    const key = ofAccount[name];
    return key && !ended.includes(hash('sha256', key)) ? [[name, key]] : [];
  });
  return Object.fromEntries(keys);
}
