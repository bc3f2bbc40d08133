/** Appliances in the network topology: load balancers, firewalls, VPNs and detectors. */

import type { IconName } from '../../components/icon.tsx';
import type { StateKind } from '../../components/state.tsx';
import type { Collection, Named } from '../../live/collection.ts';
import { balancerAppliances } from '../balancers/health.ts';
import { securityAppliances } from '../security/health.tsx';
import { vpnAppliances } from '../vpn/health.ts';

export interface Appliance extends Named {
  /** Its translated type. */
  readonly type: string;
  readonly icon: IconName;
  readonly href: string;
  readonly health: { readonly word: string; readonly kind: StateKind };
  /** IDs of networks, or else of routers and servers. */
  readonly attachedTo: readonly string[];
}

export const applianceSources: readonly Collection<Appliance>[] = [
  securityAppliances,
  balancerAppliances,
  vpnAppliances,
];
