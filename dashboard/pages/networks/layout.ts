/** Lays out routers, networks and servers in columns, each near its connections. */
import type { Connection } from '../../api/connections.ts';
import { type NodePosition, spaceApart, step } from '../../components/drawing.ts';
import type { Item } from './plan.ts';

const columns = { router: 0, outside: 1, network: 1, server: 2 } as const;

interface Drawn {
  readonly items: readonly Item[];
  readonly appliances?: readonly { readonly id: string; readonly attachedTo: readonly string[] }[];
  readonly wires: readonly Connection[];
}

export function layoutOf({
  items,
  wires,
  appliances = [],
}: Drawn): ReadonlyMap<string, NodePosition> {
  const placed = new Map<string, NodePosition>();
  const mean = (ids: readonly string[], otherwise: number): number => {
    const known = ids.flatMap((id) => placed.get(id)?.y ?? []);
    return known.length === 0 ? otherwise : known.reduce((sum, y) => sum + y, 0) / known.length;
  };
  const place = (
    column: number,
    preferred: readonly (readonly [id: string, y: number])[],
  ): void => {
    for (const [id, y] of spaceApart(preferred)) placed.set(id, { column: column - shift, y });
  };
  // Without routers their column is omitted.
  const shift = items.some(({ kind }) => kind === 'router') ? 0 : 1;
  const inColumn = (column: number) => items.filter(({ kind }) => columns[kind] === column);
  const networks = inColumn(1);
  const rank = new Map(networks.map(({ id }, at) => [id, at]));
  const netsOf = (id: string) =>
    appliances.find((one) => one.id === id)?.attachedTo ??
    wires.filter(({ of }) => of === id).map(({ network }) => network);
  const first = (id: string) =>
    Math.min(networks.length, ...netsOf(id).flatMap((network) => rank.get(network) ?? []));
  // Servers are grouped by network, and these appliances are placed beside them.
  const onNetworks = appliances.filter(({ id }) => first(id) < networks.length);
  const servers = [...onNetworks, ...inColumn(2)].toSorted((a, b) => first(a.id) - first(b.id));
  place(
    2,
    servers.map(({ id }, at) => [id, at * step]),
  );
  // Any other appliance follows the last network of its router or server.
  const rankOf = (id: string): number =>
    rank.get(id) ??
    Math.max(
      0,
      ...netsOf(id)
        .flatMap(netsOf)
        .flatMap((network) => rank.get(network) ?? []),
    );
  const middle = [...networks, ...appliances.filter((one) => !onNetworks.includes(one))];
  let last = 0;
  place(
    1,
    middle
      .toSorted((a, b) => rankOf(a.id) - rankOf(b.id))
      .map(({ id }) => {
        const own = servers.filter((server) => networks[first(server.id)]?.id === id);
        last = Math.max(
          last,
          mean(
            own.map((server) => server.id),
            last,
          ),
        );
        return [id, last];
      }),
  );
  place(
    0,
    inColumn(0).map(({ id }) => [id, mean(netsOf(id), 0)]),
  );
  return placed;
}
