/** The planned topology changes, with their commands. */
import type { Signal } from '@preact/signals';
import { connect, disconnect, keyOf } from '../../api/connections.ts';
import { subnets } from '../../api/topology.ts';
import { operands, option } from '../../command-arguments.ts';
import { Button } from '../../components/button.tsx';
import { Commands, type Line } from '../../components/command.tsx';
import { p } from '../../i18n/pages.ts';
import type { Named } from '../../live/collection.ts';
import type { Item } from './plan.ts';
import { type Change, inOrder } from './plan.ts';

export type DiagramNode = Item & Named;

interface PlanProps {
  readonly plan: Signal<readonly Change[]>;
  readonly items: readonly DiagramNode[];
}

export function PlanOf({ plan, items }: PlanProps) {
  const changes = inOrder(plan.value);
  if (changes.length === 0) return null;
  const nameOf = (id: string) => items.find((resource) => resource.id === id)?.name || id;
  const apply = async () => {
    for (const change of changes) {
      await (change.isWanted ? connect : disconnect)(change.wire);
      // An applied change leaves the plan, even if the next change fails.
      plan.value = plan.value.filter((other) => other !== change);
    }
  };
  return (
    <div class="card">
      <h3>{p.networks.plan}</h3>
      <ul class="plain">
        {changes.map(({ wire, isWanted }) => {
          const label = isWanted ? p.networks.connect : p.networks.disconnect;
          return <li key={keyOf(wire)}>{label(nameOf(wire.of), nameOf(wire.network))}</li>;
        })}
      </ul>
      <div class="actions">
        <Button kind="main" do={apply}>
          {p.networks.apply}
        </Button>
        <Button do={() => (plan.value = [])}>{p.networks.forget}</Button>
      </div>
      <Commands lines={changes.map((change) => commandOf(change, nameOf))} />
    </div>
  );
}

function commandOf({ wire, isWanted }: Change, nameOf: (id: string) => string): Line {
  const { kind, of, network } = wire;
  const verb = isWanted ? 'add' : 'remove';
  if (kind === 'port')
    return ['openstack', 'server', verb, 'network', ...operands(nameOf(of), nameOf(network))];
  if (kind === 'interface') {
    const subnet = subnets.items.value?.find((one) => one.network_id === network);
    return [
      'openstack',
      'router',
      verb,
      'subnet',
      ...operands(nameOf(of), subnet?.name || (subnet?.id ?? '')),
    ];
  }
  return isWanted
    ? [
        'openstack',
        'router',
        'set',
        ...option('--external-gateway', nameOf(network)),
        ...operands(nameOf(of)),
      ]
    : ['openstack', 'router', 'unset', '--external-gateway', ...operands(nameOf(of))];
}
