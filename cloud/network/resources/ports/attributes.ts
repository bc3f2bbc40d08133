/** The attributes of ports. */

import {
  createOnly,
  InvalidValue,
  mutable,
  optionalField,
  type Reader,
  readOnly,
  required,
  standardFields,
} from '../../model/attributes.ts';
import {
  anyRecord,
  dnsDomain,
  dnsName,
  fixedIps,
  flag,
  ipOrCidr,
  listOf,
  mac,
  name,
  oneOf,
  orNull,
  record,
  text,
  toNumber,
  uuid,
} from '../../model/readers.ts';
import { isMalformedOption } from '../../ovn/dhcp-options.ts';

const addressPair: Reader = record({
  ip_address: { read: ipOrCidr, required: true },
  mac_address: { read: mac },
});
const dhcpOption: Reader = (value) => {
  const read = record({
    opt_name: { read: text(64), required: true },
    opt_value: { read: orNull(text(255)) },
    ip_version: { read: oneOf([4, 6], toNumber), default: 4 },
  })(value);
  const {
    opt_name: option,
    opt_value: spec,
    ip_version: version,
  } = read as { opt_name: string; opt_value?: string | null; ip_version: 4 | 6 };
  if (option === '') throw new InvalidValue("'' Blank strings are not permitted");
  // A null value removes the option.
  if (spec != null && isMalformedOption(version, option, spec))
    throw new InvalidValue(
      `'${spec.slice(0, 64)}' is not a valid value of the DHCP option ${option}. Correct it, or set it to null to remove the option`,
    );
  return read;
};

export const portAttributes = {
  ...standardFields(name),
  network_id: required(uuid),
  admin_state_up: mutable(flag, true),
  mac_address: optionalField(mac, { put: true }),
  fixed_ips: optionalField(fixedIps(32), { put: true, sort: false }),
  device_id: mutable(text(255), ''),
  device_owner: mutable(text(255), ''),
  status: readOnly(),
  security_groups: optionalField(listOf(uuid, 64), { put: true, sort: false }),
  port_security_enabled: optionalField(flag, { put: true }),
  allowed_address_pairs: mutable(listOf(addressPair, 10), [], { filter: false, sort: false }),
  extra_dhcp_opts: mutable(listOf(dhcpOption, 64), [], { filter: false, sort: false }),
  'binding:host_id': mutable(orNull(text(255)), '', { sort: false }),
  'binding:vnic_type': mutable(
    oneOf([
      'normal',
      'direct',
      'macvtap',
      'baremetal',
      'direct-physical',
      'virtio-forwarder',
      'smart-nic',
      'accelerator-direct',
      'accelerator-direct-physical',
      'vdpa',
      'remote-managed',
    ]),
    'normal',
    { filter: false, sort: false },
  ),
  'binding:profile': mutable(anyRecord, {}, { filter: false, sort: false }),
  'binding:vif_type': readOnly({ filter: false, sort: false }),
  'binding:vif_details': readOnly({ filter: false, sort: false }),
  dns_name: mutable(dnsName, ''),
  dns_domain: mutable(dnsDomain, ''),
  dns_assignment: readOnly({ filter: false, sort: false }),
  qos_policy_id: mutable(orNull(uuid), null),
  qos_network_policy_id: readOnly({ filter: false }),
  data_plane_status: { ...mutable(orNull(oneOf(['ACTIVE', 'DOWN'])), null), post: false },
  propagate_uplink_status: createOnly(flag, false),
  numa_affinity_policy: mutable(orNull(oneOf(['required', 'preferred', 'legacy'])), null),
  ip_allocation: readOnly({ filter: false, sort: false }),
  resource_request: readOnly({ filter: false, sort: false }),
  trunk_details: readOnly({ filter: false, sort: false }),
};
