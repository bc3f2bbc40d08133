/** The editable network topology. Selecting or dragging two nodes together plans a change. */

import { useSignal } from '@preact/signals';
import { servers } from '../../api/compute.ts';
import {
  type Connection,
  createRouter,
  currentConnections,
  deleteRouter,
  keyOf,
  serverPorts,
} from '../../api/connections.ts';
import { networks } from '../../api/network.ts';
import { may } from '../../api/session.ts';
import { routers } from '../../api/topology.ts';
import { Button } from '../../components/button.tsx';
import { drawingWith, type NodePosition } from '../../components/drawing.ts';
import { Icon } from '../../components/icon.tsx';
import { Card } from '../../components/layout.tsx';
import { LoadProblem } from '../../components/problem.tsx';
import { State } from '../../components/state.tsx';
import { p } from '../../i18n/pages.ts';
import { type Named, useCollection } from '../../live/collection.ts';
import { isDeleting } from '../../live/pending-deletes.ts';
import { usePolled } from '../../live/use-polled.ts';
import type { Appliance } from './appliance.ts';
import { applianceSources } from './appliances.ts';
import { layoutOf } from './layout.ts';
import { type Change, connectionBetween, type Item, toggleConnection } from './plan.ts';
import type { DiagramNode } from './plan-of.tsx';
import { PlanOf } from './plan-of.tsx';

/** More nodes of one kind would be unreadable. The lists show all. */
const drawnMax = 40;
const { leftOf, curve, sizeOf } = drawingWith(120);

export function Diagram() {
  const machines = useCollection(servers)?.filter(({ id }) => !isDeleting(id)) ?? [];
  const nets = useCollection(networks) ?? [];
  const allRouters = useCollection(routers) ?? [];
  useCollection(serverPorts);
  const plan = useSignal<readonly Change[]>([]);
  const chosen = useSignal<string | undefined>(undefined);
  const present = currentConnections();
  const named = (kind: Item['kind'], { id, name }: Named): DiagramNode => ({ kind, id, name });
  const all: readonly (readonly DiagramNode[])[] = [
    allRouters.map((router) => named('router', router)),
    nets.filter((net) => net['router:external']).map((net) => named('outside', net)),
    nets.filter((net) => !net['router:external']).map((net) => named('network', net)),
    machines.map((server) => named('server', server)),
  ];
  const items = all.flatMap((kind) => kind.slice(0, drawnMax));
  const byType = applianceSources.map((source) => usePolled(source) ?? []);
  const appliances = byType.flatMap((type) => type.slice(0, drawnMax));
  const positions = layoutOf({ items, appliances, wires: present });
  const { width, height } = sizeOf(positions);
  const from = items.find(({ id }) => id === chosen.value);
  const choose = (one: Item | undefined, other: Item): void => {
    const wire = one && may('networks') ? connectionBetween(one, other) : undefined;
    if (wire === undefined) chosen.value = one?.id === other.id ? undefined : other.id;
    else plan.value = toggleConnection(plan.value, present, wire);
  };
  const planned = new Map(plan.value.map((change) => [keyOf(change.wire), change.isWanted]));
  const drawn: readonly Connection[] = [
    ...present,
    ...plan.value.filter(({ isWanted }) => isWanted).map(({ wire }) => wire),
  ];
  return (
    <Card title={p.networks.diagram}>
      {[serverPorts, ...applianceSources].map((of, at) => (
        <LoadProblem key={at} of={of} />
      ))}
      <div class="actions">
        <span class="hint" role="status">
          {may('networks') &&
            (from === undefined ? p.networks.choose : p.networks.chosen(from.name))}
        </span>
        {from?.kind === 'server' && (
          <a class="button" href={`/servers/${from.id}`}>
            {p.networks.open(from.name)}
          </a>
        )}
        {from?.kind === 'router' && !present.some(({ of }) => of === from.id) && (
          <Button kind="danger" do={() => deleteRouter(from.id)}>
            {p.networks.delete(from.name)}
          </Button>
        )}
        <Button do={() => createRouter(freeName(allRouters))}>{p.networks.newRouter}</Button>
      </div>
      {/* biome-ignore lint/a11y/noNoninteractiveTabindex: what scrolls must be reached by keyboard. */}
      <div class="diagram" dir="ltr" tabIndex={0}>
        <div style={{ width: `${width}px`, height: `${height}px` }}>
          <svg width={width} height={height} aria-hidden="true">
            {drawn.map((wire) => (
              <path
                key={keyOf(wire)}
                class={classOf(planned.get(keyOf(wire)))}
                d={curve(positions.get(wire.of), positions.get(wire.network))}
              />
            ))}
            {appliances.flatMap(({ id, attachedTo }) =>
              [...new Set(attachedTo)]
                .filter((other) => positions.get(other)?.column !== positions.get(id)?.column)
                .map((other) => (
                  <path
                    key={id + other}
                    class="wire"
                    d={curve(positions.get(id), positions.get(other))}
                  />
                )),
            )}
          </svg>
          {items.map((resource) => (
            <Node
              key={resource.id}
              {...{ resource, from, choose }}
              place={positions.get(resource.id)}
              isJoined={isJoined(from, resource, drawn, planned)}
            />
          ))}
          {appliances.map((one) => (
            <ApplianceNode key={one.id} of={one} place={positions.get(one.id)} />
          ))}
        </div>
      </div>
      {[...all, ...byType].some((kind) => kind.length > drawnMax) && (
        <small>{p.networks.drawn(drawnMax)}</small>
      )}
      <PlanOf plan={plan} items={items} />
    </Card>
  );
}

const classOf = (isWanted: boolean | undefined): string =>
  isWanted === undefined ? 'wire' : isWanted ? 'wire coming' : 'wire going';

function freeName(taken: readonly Named[]): string {
  const names = new Set(taken.map(({ name }) => name));
  let number = 1;
  while (names.has(`router-${number}`)) number++;
  return `router-${number}`;
}

/** Whether the two nodes are connected after the plan; undefined if they cannot be. */
function isJoined(
  from: Item | undefined,
  resource: Item,
  drawn: readonly Connection[],
  planned: ReadonlyMap<string, boolean>,
): boolean | undefined {
  const wire = from && may('networks') ? connectionBetween(from, resource) : undefined;
  if (wire === undefined) return undefined;
  const key = keyOf(wire);
  return planned.get(key) ?? drawn.some((one) => keyOf(one) === key);
}

const icons = {
  router: 'router',
  server: 'server',
  network: 'network',
  outside: 'public',
} as const;

interface NodeProps {
  readonly resource: DiagramNode;
  readonly place: NodePosition | undefined;
  readonly from: DiagramNode | undefined;
  readonly isJoined: boolean | undefined;
  readonly choose: (one: Item | undefined, other: Item) => void;
}

function Node({ resource, place, from, isJoined: joined, choose }: NodeProps) {
  if (place === undefined) return null;
  const { id, name, kind } = resource;
  const isChosen = from?.id === id;
  const label =
    from === undefined || joined === undefined
      ? `${p.networks.kinds[kind]} ${name}`
      : joined
        ? p.networks.disconnect(from.name, name)
        : p.networks.connect(from.name, name);
  return (
    <button
      type="button"
      class={`node ${kind}`}
      style={{ left: `${leftOf(place.column)}px`, top: `${place.y}px` }}
      aria-label={label}
      aria-pressed={isChosen}
      title={label}
      draggable
      onClick={() => choose(from, resource)}
      onDragStart={(event) => {
        event.dataTransfer?.setData('text/plain', id);
        if (!isChosen) choose(undefined, resource);
      }}
      onDragOver={(event) => joined !== undefined && event.preventDefault()}
      onDrop={(event) => {
        event.preventDefault();
        choose(from, resource);
      }}
    >
      <Icon name={icons[kind]} /> <bdi>{name || id}</bdi>
      {joined !== undefined && <Icon name={joined ? 'unlink' : 'link'} />}
    </button>
  );
}

function ApplianceNode({ of, place }: Pick<NodeProps, 'place'> & { readonly of: Appliance }) {
  if (place === undefined) return null;
  const label = `${of.type} ${of.name || of.id} ${of.health.word}`;
  return (
    <a
      class="button node appliance"
      href={of.href}
      style={{ left: `${leftOf(place.column)}px`, top: `${place.y}px` }}
      aria-label={label}
      title={label}
    >
      <Icon name={of.icon} /> <bdi>{of.name || of.id}</bdi> <State {...of.health} />
    </a>
  );
}
