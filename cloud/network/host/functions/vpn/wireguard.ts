/** A WireGuard gateway: wireguard-go, configured by its socket (wireguard.com/xplatform). */
import type { Static } from 'typebox';
import { Failure } from '#common';
import type { FunctionKind, Sandbox } from '../kind.ts';
import { ensureForwarding, externalMtu } from './forwarding.ts';
import { WireguardSpec, type WireguardState, wireguardPort } from './shapes.ts';

const tunnel = 'wg0';
const overheadBytes = 80;

export const wireguard: FunctionKind<typeof WireguardSpec> = {
  spec: WireguardSpec,
  feature: 'wireguard',
  programs: ['wireguard-go'],
  command: ['wireguard-go', '--foreground', tunnel],
  capabilities: ['net_admin'],
  files: () => ({}),
  drive: (sandbox) => ({
    apply: (spec, before) => apply(sandbox, spec, before === undefined),
    observe: async () => ({ state: await readPeers(sandbox) }),
  }),
};

const hexOf = (key: string): string => Buffer.from(key, 'base64').toString('hex');

/** Peers that stay keep their sessions. */
async function apply(sandbox: Sandbox, spec: WireguardSpec, isNew: boolean): Promise<void> {
  const { privateKey, clientCidr, peers } = spec;
  const revoked = Object.keys(await readPeers(sandbox)).filter(
    (key) => !peers.some(({ publicKey }) => publicKey === key),
  );
  await query(sandbox, [
    'set=1',
    ...(isNew ? [`private_key=${hexOf(privateKey)}`, `listen_port=${wireguardPort}`] : []),
    ...revoked.flatMap((key) => [`public_key=${hexOf(key)}`, 'remove=true']),
    ...peers.flatMap(({ publicKey, address }) => [
      `public_key=${hexOf(publicKey)}`,
      'replace_allowed_ips=true',
      `allowed_ip=${address}/32`,
    ]),
  ]);
  const mtu = Math.min(externalMtu(sandbox), 1_500) - overheadBytes;
  const routes = [{ prefix: clientCidr, mtu }];
  await ensureForwarding(sandbox, { tunnel, routes, udpPorts: [wireguardPort], allowed: peers });
}

async function readPeers(sandbox: Sandbox): Promise<Static<typeof WireguardState>> {
  const [, ...peers] = (await query(sandbox, ['get=1'])).split(/^public_key=/m);
  return Object.fromEntries(
    peers.map((text) => {
      const field = (name: string): number =>
        Number(new RegExp(`^${name}=(\\d+)$`, 'm').exec(text)?.[1] ?? 0);
      const counters = { receivedBytes: field('rx_bytes'), sentBytes: field('tx_bytes') };
      const key = Buffer.from(text.slice(0, 64), 'hex').toString('base64');
      return [key, { ...counters, handshakeS: field('last_handshake_time_sec') }];
    }),
  );
}

async function query(sandbox: Sandbox, lines: readonly string[]): Promise<string> {
  const reply = await sandbox.query(`wireguard/${tunnel}.sock`, `${lines.join('\n')}\n\n`);
  const [, errno] = /^errno=(-?\d+)$/m.exec(reply) ?? [];
  if (errno === '0') return reply;
  throw new Failure('unreachable', 'wireguard-failed', `wireguard-go answered with error ${errno}`);
}
