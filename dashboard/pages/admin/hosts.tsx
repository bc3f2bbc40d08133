/** The machines that servers run on. */
import { useSignal } from '@preact/signals';
import { enableHost, type Host, hosts } from '../../api/cloud.ts';
import { Button } from '../../components/button.tsx';
import { Filter, matches } from '../../components/filter.tsx';
import { More, shownMax } from '../../components/more.tsx';
import { Name } from '../../components/name.tsx';
import { LoadProblem } from '../../components/problem.tsx';
import { KnownState } from '../../components/state.tsx';
import { Table } from '../../components/table.tsx';
import { gib, w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { usePolled } from '../../live/use-polled.ts';
import { DrainHost } from './drain-host.tsx';

export function Hosts() {
  const all = usePolled(hosts);
  const shown = all?.filter(({ id }) => matches(id)) ?? [];
  const columns = [p.cloud.host, p.cloud.state, w.home.uses.servers, w.home.uses.cpus];
  return (
    <>
      <div class="title">
        <h1>{p.cloud.hosts}</h1>
      </div>
      <LoadProblem of={hosts} />
      <Filter of={all} />
      {all !== undefined && (
        <Table columns={[...columns, p.cloud.memory, '']}>
          {shown.slice(0, shownMax).map((host) => (
            <Row key={host.id} host={host} />
          ))}
        </Table>
      )}
      <More of={shown} />
    </>
  );
}

function Row({ host }: { readonly host: Host }) {
  const { id, state, enabled, disabled_reason: reason, servers } = host;
  const isAsked = useSignal(false);
  return (
    <tr>
      <th scope="row">
        <Name of={id} />
      </th>
      <td>
        <KnownState of={state} words={p.cloud.hostStates} />{' '}
        {!enabled && <small>{p.cloud.closed(reason ?? '')}</small>}
      </td>
      <td data-label={w.home.uses.servers}>{servers}</td>
      <td data-label={w.home.uses.cpus}>
        {w.home.of(String(host.vcpus_used), String(host.vcpus))}
      </td>
      <td data-label={p.cloud.memory}>
        {w.home.of(gib(host.memory_used_mib), gib(host.memory_mib))}
      </td>
      <td class="does">
        <span class="actions">
          <Button do={() => enableHost(id, !enabled)}>
            {enabled ? p.cloud.close : p.cloud.open}
          </Button>
          <Button
            label={p.cloud.emptyIt(id)}
            disabled={servers === 0}
            do={() => (isAsked.value = true)}
          >
            {p.cloud.empty}
          </Button>
        </span>
        {isAsked.value && <DrainHost host={id} close={() => (isAsked.value = false)} />}
      </td>
    </tr>
  );
}
