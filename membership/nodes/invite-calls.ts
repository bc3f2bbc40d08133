/**
 * The call behind `pileus invite`. It only stores a token: a single machine becomes a member when
 * the token is used.
 */
import { networkInterfaces } from 'node:os';
import { Failure } from '#common';
import type { MembershipHandlers } from '../call-table.ts';
import { isWildcard } from '../ports.ts';
import { ensureCa, fingerprintOf } from '../tls/certificates.ts';
import { Invitations } from './invitations.ts';
import { renderToken, tokenLifeUs } from './join-tokens.ts';
import type { NodeCallsParts } from './node-calls.ts';

export function inviteCalls(parts: NodeCallsParts): MembershipHandlers<'member-invite'> {
  const { folder, random, clusterId, address, membership } = parts;
  const ownHost = () =>
    membership.map.members?.find(({ name }) => name === membership.member)?.host ??
    (isWildcard(address.host) ? onlyAddress() : address.host);
  return {
    'member-invite': async ({ machines = 2, host = ownHost() }) => {
      const authority = fingerprintOf(
        (await ensureCa(folder, { clock: membership.clock, random, clusterId })).certificate,
      );
      const secret = new Invitations(folder, membership.clock).create(machines, random);
      const token = renderToken('member', { host, port: address.port, authority, secret });
      const expires = new Date((membership.clock.nowUs() + tokenLifeUs) / 1000).toISOString();
      return { token, host, machines, expires };
    },
  };
}

function onlyAddress(): string {
  const addresses = Object.values(networkInterfaces())
    .flat()
    .flatMap((one) => (one?.family === 'IPv4' && !one.internal ? one.address : []));
  if (addresses.length <= 1) return addresses[0] ?? '127.0.0.1';
  const message = `This machine has several addresses (${addresses.join(', ')}). Name the one that other machines reach with --host`;
  throw new Failure('invalid', 'bad-address', message);
}
