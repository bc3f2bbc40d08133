/** The stored resources of VPNaaS, and remote users. */
import type { Document } from '../../model/document.ts';

/** As in docs/formats/secret-payload.md. */
export interface EncryptedKey {
  readonly payload: string;
  readonly sealed_key: string;
}

export interface Cipher {
  seal(id: string, secret: Buffer): Promise<EncryptedKey>;
  open(id: string, sealed: EncryptedKey): Promise<Buffer>;
}

export interface CryptoPolicy extends Document {
  readonly auth_algorithm: string;
  readonly encryption_algorithm: string;
  readonly pfs: string;
  readonly lifetime: { readonly units: string; readonly value: number };
  /** Only in IKE policies. */
  readonly ike_version?: string;
}

export interface EndpointGroup extends Document {
  readonly type: string;
  readonly endpoints: readonly string[];
}

export interface VpnService extends Document {
  readonly router_id: string;
  readonly subnet_id: string | null;
  readonly admin_state_up: boolean;
}

export interface SiteConnection extends Document {
  readonly vpnservice_id: string;
  readonly ikepolicy_id: string;
  readonly ipsecpolicy_id: string;
  readonly local_ep_group_id: string | null;
  readonly peer_ep_group_id: string | null;
  readonly peer_cidrs: readonly string[];
  readonly peer_address: string;
  readonly peer_id: string;
  readonly local_id: string;
  readonly mtu: number;
  readonly initiator: string;
  readonly dpd: { readonly action: string; readonly interval: number; readonly timeout: number };
  readonly admin_state_up: boolean;
  readonly sealedPsk: EncryptedKey;
}

export interface RemoteUser extends Document {
  readonly router_id: string;
  readonly subnet_ids: readonly string[];
  readonly public_key: string;
  readonly address: string;
  readonly admin_state_up: boolean;
  /** The same for all users of a router. */
  readonly client_cidr: string;
  readonly gateway: { readonly id: string; readonly publicKey: string; readonly key: EncryptedKey };
}

export interface VpnKinds {
  ikepolicy: CryptoPolicy;
  ipsecpolicy: CryptoPolicy;
  endpoint_group: EndpointGroup;
  vpnservice: VpnService;
  ipsec_site_connection: SiteConnection;
  remote_user: RemoteUser;
}

export const vpnKinds = [
  'ikepolicy',
  'ipsecpolicy',
  'endpoint_group',
  'vpnservice',
  'ipsec_site_connection',
  'remote_user',
] as const;

export const vpnLookups = {
  ikepolicy: () => ({}),
  ipsecpolicy: () => ({}),
  endpoint_group: ({ endpoints }: EndpointGroup) => ({ endpoints }),
  vpnservice: ({ router_id }: VpnService) => ({ router_id }),
  ipsec_site_connection: (one: SiteConnection) => ({
    uses: [
      one.vpnservice_id,
      one.ikepolicy_id,
      one.ipsecpolicy_id,
      one.local_ep_group_id ?? '',
      one.peer_ep_group_id ?? '',
    ],
  }),
  remote_user: ({ router_id }: RemoteUser) => ({ router_id }),
};

const missing = (what: string) => (id: string) => `${what} ${id} could not be found`;

export const vpnNotFound = {
  ikepolicy: ['ike-policy-not-found', missing('IKEPolicy')],
  ipsecpolicy: ['ipsec-policy-not-found', missing('IPsecPolicy')],
  endpoint_group: ['vpn-endpoint-group-not-found', missing('Endpoint group')],
  vpnservice: ['vpn-service-not-found', missing('VPNService')],
  ipsec_site_connection: ['ipsec-site-connection-not-found', missing('ipsec_site_connection')],
  remote_user: ['remote-user-not-found', missing('Remote user')],
} as const;
