/** Appliances in the network topology: load balancers, firewalls, VPNs and detectors. */

import type { Collection } from '../../live/collection.ts';
import { balancerAppliances } from '../balancers/health.ts';
import { securityAppliances } from '../security/health.tsx';
import { vpnAppliances } from '../vpn/health.ts';
import type { Appliance } from './appliance.ts';

export const applianceSources: readonly Collection<Appliance>[] = [
  securityAppliances,
  balancerAppliances,
  vpnAppliances,
];
