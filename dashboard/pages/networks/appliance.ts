/** A network function, as the diagram and the pages show its health. */
import type { IconName } from '../../components/icon.tsx';
import type { StateKind } from '../../components/state.tsx';
import type { Named } from '../../live/collection.ts';

export interface Appliance extends Named {
  /** The appliance's translated type. */
  readonly type: string;
  readonly icon: IconName;
  readonly href: string;
  readonly health: { readonly word: string; readonly kind: StateKind };
  /** IDs of networks, or else of routers and servers. */
  readonly attachedTo: readonly string[];
}
