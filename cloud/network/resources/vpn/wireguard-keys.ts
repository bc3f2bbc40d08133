/** WireGuard's keys, and the configuration file of a client. */
import { createPrivateKey, createPublicKey } from 'node:crypto';
import type { Random } from '#common';

/** PKCS #8 for X25519, up to the key (RFC 8410). */
const pkcs8Head = Buffer.from('302e020100300506032b656e04220420', 'hex');

export function newKeyPair(random: Random): { privateKey: string; publicKey: string } {
  const secret = Buffer.from(random.bytes(32));
  const key = createPrivateKey({
    key: Buffer.concat([pkcs8Head, secret]),
    format: 'der',
    type: 'pkcs8',
  });
  const spki = createPublicKey(key).export({ format: 'der', type: 'spki' });
  return {
    privateKey: secret.toString('base64'),
    publicKey: spki.subarray(-32).toString('base64'),
  };
}

interface Client {
  readonly privateKey: string | undefined;
  readonly address: string;
  readonly gatewayKey: string;
  readonly endpoint: string;
  readonly prefixes: readonly string[];
}

/** wg-quick runs commands from this file, so it contains no user text, even in comments. */
export const configurationOf = (client: Client): string => `[Interface]
${client.privateKey === undefined ? '# PrivateKey = your private key' : `PrivateKey = ${client.privateKey}`}
Address = ${client.address}/32

[Peer]
PublicKey = ${client.gatewayKey}
Endpoint = ${client.endpoint}
AllowedIPs = ${client.prefixes.join(', ')}
PersistentKeepalive = 25
`;
