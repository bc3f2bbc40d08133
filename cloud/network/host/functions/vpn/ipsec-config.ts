/** strongSwan's configuration: a constant file, and a VICI message for each tunnel. */
import { hash } from 'node:crypto';
import type { Tunnel } from './shapes.ts';
import type { Section } from './vici.ts';

/** IKE gives up after 6 s. charon's own routes rank below the main table, and are unused. */
export const strongswanConf = `charon {
  load = random nonce openssl hmac xcbc kdf kernel-libipsec kernel-netlink socket-default vici
  routing_table_prio = 40000
  retransmit_timeout = 1.5
  retransmit_base = 1
  retransmit_tries = 3
  plugins {
    kernel-libipsec {
      allow_peer_ts = yes
    }
  }
  filelog {
    reasons {
      path = /run/charon.log
      default = 1
      enc = -1
      net = -1
      esp = -1
      ike_name = yes
      flush_line = yes
    }
  }
}
`;

/** A changed tunnel gets a new name, which separates new security associations from old. */
export const nameOf = (tunnel: Tunnel): string =>
  `${tunnel.id}-${hash('sha256', JSON.stringify(tunnel)).slice(0, 8)}`;

/** IKEv1 needs a child for each pair of prefixes. */
export function childrenOf(tunnel: Tunnel): Record<string, Section> {
  const { localPrefixes, peerPrefixes, esp } = tunnel;
  const selectors =
    tunnel.ikeVersion === 2
      ? [{ local_ts: localPrefixes, remote_ts: peerPrefixes }]
      : localPrefixes.flatMap((local) =>
          peerPrefixes.map((peer) => ({ local_ts: [local], remote_ts: [peer] })),
        );
  const common = {
    esp_proposals: [esp.proposal],
    rekey_time: rekeyTime(esp.lifetimeS),
    life_time: String(esp.lifetimeS),
  };
  return Object.fromEntries(selectors.map((one, at) => [`child${at}`, { ...one, ...common }]));
}

const rekeyTime = (lifetimeS: number): string => String(Math.floor(lifetimeS / 1.1));

export const connectionOf = (tunnel: Tunnel, localAddress: string): Section => ({
  version: String(tunnel.ikeVersion),
  local_addrs: [localAddress],
  remote_addrs: [tunnel.peerAddress],
  proposals: [tunnel.ike.proposal],
  rekey_time: rekeyTime(tunnel.ike.lifetimeS),
  dpd_delay: String(tunnel.dpdIntervalS),
  dpd_timeout: String(tunnel.dpdTimeoutS),
  // The userspace ESP of strongSwan 5.9 works only inside UDP.
  encap: 'yes',
  mobike: 'no',
  local: { auth: 'psk', id: tunnel.localId || localAddress },
  remote: { auth: 'psk', id: tunnel.peerId },
  children: childrenOf(tunnel),
});

const reasons: readonly (readonly [RegExp, string])[] = [
  [/giving up after/, 'The peer does not answer. Check its address and UDP ports 500 and 4500.'],
  [
    /AUTHENTICATION_FAILED|MAC mismatched|message parsing failed|constraint check failed|does not match to|no shared key/,
    'Authentication failed. Compare the pre-shared key and both IDs with the peer.',
  ],
  [
    /NO_PROPOSAL_CHOSEN|no acceptable proposal/,
    'No proposal was chosen. Compare the IKE and IPsec policies with the peer.',
  ],
  [
    /TS_UNACCEPTABLE|INVALID_ID_INFORMATION|traffic selectors .* unacceptable|error installing route/,
    'The traffic selectors differ. Compare the local and peer subnets with the peer.',
  ],
];

/** The causes of failed negotiations in charon's log, as pairs of tunnel name and message. */
export const reasonsIn = (log: string): [string, string][] =>
  [...log.matchAll(/^\S+ <([0-9a-f-]+)\|\d+> (.*)$/gm)].flatMap(([, name = '', text = '']) =>
    reasons
      .filter(([pattern]) => pattern.test(text))
      .map(([, why]): [string, string] => [name, why]),
  );
