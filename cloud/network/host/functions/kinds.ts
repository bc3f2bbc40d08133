/** The kinds of network function. Each is loaded when a host first runs it. */
import type { FunctionKind } from './kind.ts';

export type FunctionKinds = Readonly<Record<string, () => Promise<FunctionKind>>>;

export const functionKinds: FunctionKinds = {
  haproxy: async () => (await import('./haproxy/kind.ts')).haproxy,
  ipsec: async () => (await import('./vpn/ipsec.ts')).ipsec,
  suricata: async () => (await import('./taps/suricata.ts')).suricata,
  'tap-relay': async () => (await import('./taps/relay.ts')).relay,
  wireguard: async () => (await import('./vpn/wireguard.ts')).wireguard,
};
