/** Creates a port with its MAC, fixed IPs and security groups. */
import { newMac } from '../../addresses/mac.ts';
import type { NetworkCore, Tx } from '../../core.ts';
import { fail } from '../../failures.ts';
import type { FixedIp } from '../../model/document.ts';
import type { Network, Port } from '../../model/documents.ts';
import { claim } from '../../model/store.ts';
import { allocateFixedIps } from './addressing.ts';

export interface NewPort {
  readonly id?: string;
  readonly project_id: string;
  readonly fixed_ips?: readonly Partial<FixedIp>[] | undefined;
  readonly mac_address?: string | undefined;
  readonly device_id?: string;
  readonly device_owner?: string;
  readonly rest?: Partial<Port>;
}

const emptyPort = {
  name: '',
  description: '',
  admin_state_up: true,
  device_id: '',
  device_owner: '',
  security_groups: [],
  port_security_enabled: false,
  allowed_address_pairs: [],
  extra_dhcp_opts: [],
  'binding:host_id': '',
  'binding:vnic_type': 'normal',
  'binding:profile': {},
  dns_name: '',
  dns_domain: '',
  qos_policy_id: null,
  data_plane_status: null,
  propagate_uplink_status: false,
  numa_affinity_policy: null,
} as const;

export async function insertPort(
  core: NetworkCore,
  tx: Tx,
  network: Network,
  spec: NewPort,
): Promise<Port> {
  const id = spec.id ?? core.newId();
  const mac = await allocateMac(core, tx, network, spec.mac_address, id);
  const owner = { portId: id, mac, deviceOwner: spec.device_owner ?? '' };
  const fixed = await allocateFixedIps(core, tx, network, owner, spec.fixed_ips);
  const port = await core.insert(tx, 'port', {
    ...emptyPort,
    ...spec.rest,
    id,
    project_id: spec.project_id,
    network_id: network.id,
    mac_address: mac,
    fixed_ips: fixed,
    device_id: spec.device_id ?? '',
    device_owner: spec.device_owner ?? '',
  });
  await core.count(tx, 'port', port);
  return port;
}

const attemptsMax = 16;

export async function allocateMac(
  core: NetworkCore,
  tx: Tx,
  network: { readonly id: string },
  spec: string | undefined,
  portId: string,
): Promise<string> {
  const scope = `mac ${network.id}`;
  if (spec !== undefined) {
    if (await claim(tx, scope, spec, portId)) return spec;
    throw fail(
      'mac-address-in-use',
      `Unable to complete operation for network ${network.id}. The mac address ${spec} is in use.`,
    );
  }
  for (let attempt = 0; attempt < attemptsMax; attempt++) {
    const mac = newMac(core.random);
    if (await claim(tx, scope, mac, portId)) return mac;
  }
  throw fail('service-unavailable', 'Unable to generate unique mac address.');
}
