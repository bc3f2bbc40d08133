/** Networks, their addresses, and how they lead outside. */
import { useSignal } from '@preact/signals';
import { type Network, networks } from '../../api/network.ts';
import { who } from '../../api/session.ts';
import {
  createNetwork,
  deleteNetwork,
  freeRange,
  routerInterfaces,
  routers,
  subnets,
} from '../../api/topology.ts';
import { operands, option } from '../../command-words.ts';
import { Button } from '../../components/button.tsx';
import { Commands } from '../../components/command.tsx';
import { Dialog } from '../../components/dialog.tsx';
import { Filter, matches } from '../../components/filter.tsx';
import { Field } from '../../components/form.tsx';
import { InlineForm } from '../../components/inline-form.tsx';
import { More, shownMax } from '../../components/more.tsx';
import { Name } from '../../components/name.tsx';
import { LoadProblem } from '../../components/problem.tsx';
import { w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { useCollection } from '../../live/collection.ts';
import { place } from '../../routes.ts';
import { Diagram } from './diagram.tsx';

export function Networks() {
  const all = useCollection(networks);
  const ranges = useCollection(subnets) ?? [];
  const ways = useCollection(routers) ?? [];
  const between = useCollection(routerInterfaces) ?? [];
  const shown = all?.filter(({ id, name }) => matches(name || id)) ?? [];
  const asked = useSignal<Network | undefined>(undefined);
  const waysOf = (network: Network) =>
    between
      .filter(({ network_id }) => network_id === network.id)
      .flatMap(({ device_id }) => ways.filter(({ id }) => id === device_id))
      .filter((router) => router.external_gateway_info !== null)
      .map((router) => all?.find(({ id }) => id === router.external_gateway_info?.network_id))
      .flatMap((outer) => (outer === undefined ? [] : [outer.name]));
  return (
    <>
      <div class="title">
        <h1>{p.networks.title}</h1>
      </div>
      {[networks, subnets, routers, routerInterfaces].map((of, at) => (
        <LoadProblem key={at} of={of} />
      ))}
      <NewNetwork />
      <Diagram />
      <Filter of={all} />
      <table class="things">
        <thead>
          <tr>
            <th scope="col">{p.networks.name}</th>
            <th scope="col">{p.networks.addresses}</th>
            <th scope="col">{p.networks.out}</th>
            <td />
          </tr>
        </thead>
        <tbody>
          {shown.slice(0, shownMax).map((network) => (
            <tr key={network.id}>
              <th scope="row">
                <Name of={network.name || network.id} />
              </th>
              <td class="number">
                {ranges
                  .filter(({ network_id }) => network_id === network.id)
                  .map(({ cidr }) => cidr)
                  .join(', ')}
              </td>
              <td>{network['router:external'] ? p.servers.outer : waysOf(network).join(', ')}</td>
              <td class="does">
                {network.project_id === who.value?.project?.id && !network['router:external'] && (
                  <Button
                    label={p.networks.delete(network.name)}
                    do={() => (asked.value = network)}
                  >
                    ✕
                  </Button>
                )}
              </td>
            </tr>
          ))}
        </tbody>
      </table>
      <More of={shown} />
      {asked.value !== undefined && (
        <Removal network={asked.value} close={() => (asked.value = undefined)} />
      )}
    </>
  );
}

/** It takes several steps, so it asks instead of waiting. */
function Removal({ network, close }: { readonly network: Network; readonly close: () => void }) {
  return (
    <Dialog title={p.networks.delete(network.name)} kind="middle" close={close}>
      <p>{p.networks.deleteWhy}</p>
      <Button kind="danger" do={() => deleteNetwork(network).then(close)}>
        {p.networks.delete(network.name)}
      </Button>
    </Dialog>
  );
}

const outerOf = (all: readonly Network[] | undefined): Network | undefined =>
  all?.find((one) => one['router:external']);

function NewNetwork() {
  const name = useSignal('');
  const leadsOut = useSignal(true);
  const outer = outerOf(useCollection(networks));
  const range = freeRange(useCollection(subnets) ?? []);
  const create = async () => {
    // Whoever types fast need not wait for the lists.
    const cidr = freeRange(await subnets.get());
    const out = leadsOut.value ? outerOf(await networks.get()) : undefined;
    const way = out === undefined ? {} : { outer: out.id };
    await createNetwork({ name: name.value, cidr, ...way });
    name.value = '';
  };
  const called = name.value || 'NAME';
  const lines = [
    ['openstack', 'network', 'create', ...operands(called)],
    [
      'openstack',
      'subnet',
      'create',
      ...option('--network', called),
      '--subnet-range',
      range,
      ...operands(called),
    ],
    ...(leadsOut.value && outer !== undefined
      ? [
          [
            'openstack',
            'router',
            'create',
            ...option('--external-gateway', outer.name),
            ...operands(`${called}-out`),
          ],
          ['openstack', 'router', 'add', 'subnet', ...operands(`${called}-out`, called)],
        ]
      : []),
  ];
  return (
    <>
      <InlineForm
        kind="main"
        at="above"
        button={w.forms.network}
        do={create}
        disabled={name.value === ''}
      >
        <Field
          label={p.networks.new}
          value={name.value}
          set={(value) => (name.value = value)}
          focus={place.value.query.has('new')}
        />
        <label class="check">
          <input
            type="checkbox"
            checked={leadsOut.value}
            onChange={(event) => (leadsOut.value = event.currentTarget.checked)}
          />
          {p.networks.leadsOut}
        </label>
      </InlineForm>
      <Commands lines={lines} send={() => createNetwork({ name: name.value, cidr: range })} />
    </>
  );
}
