/**
 * Tokens of `pileus region invite`. Each token admits one region within an hour; that region may
 * repeat an interrupted join with it.
 */
import { createHash } from 'node:crypto';
import { type Static, Type } from 'typebox';
import { Value } from 'typebox/value';
import { type Clock, Failure, type Random, randomHex } from '#common';
import { decodeToken, encodeToken } from '#common/documents/pasted-token';
import { addressesMax } from './directory.ts';
import type { RegionRecord, RegionStore } from './region-store.ts';

const Invitation = Type.Object({
  region: Type.String({ maxLength: 32 }),
  addresses: Type.Array(Type.String({ maxLength: 300 }), { maxItems: addressesMax }),
  fingerprint: Type.String({ maxLength: 95 }),
  secret: Type.String({ pattern: '^[0-9a-f]{48}$' }),
});
export type Invitation = Static<typeof Invitation>;

export interface InvitationClaim {
  readonly secret: string;
  /** The fingerprint of the joining region's certificate. */
  readonly fingerprint: string;
}

const prefix = 'pileus-region-1.';
const lifeUs = 3_600_000_000;
const invitationsMax = 16;

const hashOf = (secret: string): string => createHash('sha256').update(secret).digest('hex');

export async function createInvitation(
  store: RegionStore,
  { clock, random }: { readonly clock: Clock; readonly random: Random },
): Promise<string> {
  const secret = randomHex(random, 24);
  const added = { secretHash: hashOf(secret), untilUs: clock.nowUs() + lifeUs };
  await store.update(({ invitations }) => ({
    invitations: [...invitations, added].slice(-invitationsMax),
  }));
  const { name: region, addresses, fingerprint } = store.self;
  const invitation: Invitation = { region, addresses, fingerprint, secret };
  return encodeToken(prefix, invitation);
}

export function parseInvitation(token: string): Invitation {
  const document = decodeToken(prefix, token);
  if (Value.Check(Invitation, document)) return document;
  const message = 'Invalid region token. Copy the complete token that pileus region invite printed';
  throw new Failure('invalid', 'bad-token', message);
}

/** Returns the invitations with this one marked as used. Throws if the claim is invalid. */
export function claimInvitation(
  { invitations, directory }: Pick<RegionRecord, 'invitations' | 'directory'>,
  { secret, fingerprint }: InvitationClaim,
  nowUs: number,
): RegionRecord['invitations'] {
  const invitation = invitations.find(({ secretHash }) => secretHash === hashOf(secret));
  if (invitation !== undefined && invitation.untilUs > nowUs) {
    const { usedBy, formerIds, untilUs } = invitation;
    const removals = directory.removed.filter((entry) => entry.fingerprint === fingerprint);
    const used = { ...invitation, usedBy: fingerprint, formerIds: removals.map(({ id }) => id) };
    if (usedBy === undefined) return invitations.map((one) => (one === invitation ? used : one));
    // `atUs` is from another region's clock, so it decides only if an older release stored no IDs.
    const wasRemovedSince = removals.some(({ id, atUs }) =>
      formerIds === undefined ? atUs > untilUs - lifeUs : !formerIds.includes(id),
    );
    if (usedBy === fingerprint && !wasRemovedSince) return invitations;
  }
  const message =
    'The region token has expired or was already used. Create another with pileus region invite';
  throw new Failure('denied', 'bad-token', message);
}
