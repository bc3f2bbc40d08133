/**
 * Share links: temporary URLs that the server issues, each for one user and one object. The
 * signature is random, and the link's record is named by its expiry and the signature's digest.
 */
import { hash } from 'node:crypto';
import { type Static, Type } from 'typebox';
import { Compile } from 'typebox/schema';
import { type Container, type Records, shareLinksOf } from '#objects';
import type { Grant } from '../../access/caller.ts';
import type { SwiftServices } from '../swift-request.ts';
import { asSigner, checkSigner, StoredSigner } from './signing-keys.ts';

/** docs/formats/credential-record.md */
const ShareLink = Type.Object({
  container: Type.String(),
  /**
   * The bucket has another generation after its links were ended, and so has a later bucket of its
   * name.
   */
  generation: Type.String(),
  object: Type.String(),
  signer: StoredSigner,
});
export type ShareLink = Static<typeof ShareLink>;

const validator = Compile(ShareLink);
export const parseLink = (text: string): ShareLink => validator.Parse(JSON.parse(text));

export const linksOf = (account: string) => ({ kind: 'share-link', owner: account });

/** Names sort by expiry, so the expired links of an account come first. */
export const linkNameOf = (expiresS: number, signature: Uint8Array): string =>
  `${String(expiresS).padStart(12, '0')}-${hash('sha256', signature).slice(0, 32)}`;

export const linkIdOf = (account: string, name: string): string => `${account}/${name}`;

export async function findLink(records: Records, account: string, name: string) {
  const text = await records.find({ ...linksOf(account), name });
  return text === undefined ? undefined : parseLink(text);
}

/** The link's bucket was deleted, or all its links were ended since. */
export const isLinkEnded = ({ generation }: ShareLink, bucket: Container): boolean =>
  shareLinksOf(bucket)?.id !== generation;

export interface PresentedLink {
  readonly account: string;
  readonly container: string;
  readonly object: string;
  readonly expiresS: number;
  readonly signature: Uint8Array;
}

/** Undefined unless the link is stored, is for this object, and its holder still has access. */
export async function findLinkGrant(
  services: SwiftServices,
  { account, container, object, expiresS, signature }: PresentedLink,
): Promise<{ readonly id: string; readonly grant: Grant } | undefined> {
  const name = linkNameOf(expiresS, signature);
  const link = await findLink(services.objects.records, account, name);
  if (link?.container !== container || link.object !== object) return undefined;
  if ((await checkSigner(services, account, link.signer)).state !== 'active') return undefined;
  const isEndedFor = (bucket: Container) => isLinkEnded(link, bucket);
  const grant = { account, container, signer: asSigner(link.signer), isEndedFor };
  return { id: linkIdOf(account, name), grant };
}
