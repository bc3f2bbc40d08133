/** Planned topology changes, which connect routers and servers to networks or disconnect them. */
import { type Connection, keyOf } from '../../api/connections.ts';

export interface Change {
  readonly wire: Connection;
  readonly isWanted: boolean;
}

export interface Item {
  readonly id: string;
  readonly kind: 'router' | 'server' | 'network' | 'outside';
}

/** Undefined if the two items cannot be connected. */
export function connectionBetween(one: Item, other: Item): Connection | undefined {
  const isNet = ({ kind }: Item) => kind === 'network' || kind === 'outside';
  if (isNet(one) === isNet(other)) return undefined;
  const [of, network] = isNet(one) ? [other, one] : [one, other];
  const kind = of.kind === 'server' ? 'port' : network.kind === 'outside' ? 'gateway' : 'interface';
  return { kind, of: of.id, network: network.id };
}

/** Toggles one connection. A new external gateway replaces the router's old gateway. */
export function toggleConnection(
  plan: readonly Change[],
  present: readonly Connection[],
  wire: Connection,
): readonly Change[] {
  const key = keyOf(wire);
  const others = plan.filter((change) => keyOf(change.wire) !== key);
  if (others.length < plan.length) return others;
  const isWanted = !present.some((one) => keyOf(one) === key);
  if (wire.kind !== 'gateway' || !isWanted) return [...plan, { wire, isWanted }];
  const isRival = (one: Connection) => one.kind === 'gateway' && one.of === wire.of;
  const kept = plan.filter((change) => !isRival(change.wire));
  const gone = present.filter(isRival).map((one) => ({ wire: one, isWanted: false }));
  return [...kept, ...gone, { wire, isWanted }];
}

/** Removals come first, because they may conflict with additions. */
export const inOrder = (plan: readonly Change[]): readonly Change[] =>
  plan.toSorted((a, b) => Number(a.isWanted) - Number(b.isWanted));
