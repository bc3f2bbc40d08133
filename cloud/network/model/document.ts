/** What the documents of every kind have in common, and the addresses that several kinds hold. */

export interface Pool {
  readonly start: string;
  readonly end: string;
}

export interface Subnet extends Document {
  readonly name: string;
  readonly network_id: string;
  readonly ip_version: 4 | 6;
  readonly cidr: string;
  readonly gateway_ip: string | null;
  readonly allocation_pools: readonly Pool[];
  readonly dns_nameservers: readonly string[];
  readonly host_routes: readonly HostRoute[];
  readonly enable_dhcp: boolean;
  readonly ipv6_ra_mode: string | null;
  readonly ipv6_address_mode: string | null;
  readonly subnetpool_id: string | null;
  readonly service_types: readonly string[];
  readonly dns_publish_fixed_ip: boolean;
  readonly segment_id: string | null;
}

export interface Document {
  readonly id: string;
  readonly project_id: string;
  readonly revision: number;
  readonly createdAtUs: number;
  readonly updatedAtUs: number;
  readonly name?: string;
  readonly description?: string;
  readonly tags?: readonly string[];
}

export interface HostRoute {
  readonly destination: string;
  readonly nexthop: string;
}

export interface FixedIp {
  readonly subnet_id: string;
  readonly ip_address: string;
}
