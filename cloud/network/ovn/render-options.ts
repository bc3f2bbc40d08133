/** What the rendering of a model needs to know about the hosts and the settings. */
import type { Selections } from '../balancing/selection.ts';

export interface Chassis {
  readonly name: string;
  readonly hostname: string;
  readonly physical: readonly string[];
}

export interface RenderOptions {
  readonly chassis: readonly Chassis[];
  readonly distributesFloatingIps?: boolean;
  readonly selections?: Selections;
  readonly dhcpLeaseS: number;
  readonly dnsDomain: string;
  readonly dnsServers: readonly string[];
}
