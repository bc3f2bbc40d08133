/** The picture of regions, zones and machines. */

import type { Machine } from '../../api/cloud.ts';
import { lossOf, machineLoads } from '../../api/cluster/machines.ts';
import { ActionButtons } from '../../components/actions.tsx';
import { Button } from '../../components/button.tsx';
import { ResourceName } from '../../components/name.tsx';
import { formatDateTime } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { useLoaded } from '../../live/use-loaded.ts';
import { Sentences } from './incident.tsx';
import { Consequences, LossBadge, showLoss } from './loss.tsx';
import { machineActions } from './machine-actions.tsx';
import { type CloudProps, DeviceSum, devicesOf, MachineState, roleOf } from './machine-summary.tsx';

export function Topology({ cloud }: CloudProps) {
  const machinesIn = (region: number | null) =>
    cloud.machines.filter((one) => one.region === region);
  if (cloud.regions.length < 2) return <Zones cloud={cloud} machines={cloud.machines} />;
  return (
    <>
      {cloud.regions.map(({ region, ifLost }) => (
        <div key={region} class="card">
          <div class="title">
            <h2>{p.cluster.ringRegion(region)}</h2>
            <div class="actions">
              <Button
                kind="quiet"
                do={() => showLoss(p.cluster.ringRegion(region), async () => ifLost)}
              >
                {p.cluster.ifItFails} <LossBadge of={ifLost} />
              </Button>
            </div>
          </div>
          <Zones cloud={cloud} machines={machinesIn(region)} />
        </div>
      ))}
      {machinesIn(null).length > 0 && <Zones cloud={cloud} machines={machinesIn(null)} />}
    </>
  );
}

/** The devices of a single machine are in several zones, and a compute host is in none. */
function Zones({ cloud, machines }: CloudProps & { readonly machines: readonly Machine[] }) {
  const zonesOf = (machine: Machine) =>
    [...new Set(devicesOf(cloud, machine).map(({ zone }) => zone))].join(', ');
  return (
    <div class="zones">
      {[...new Set(machines.map(zonesOf))].map((zones) => {
        const within = machines.filter((one) => zonesOf(one) === zones);
        const title = zones === '' ? p.cluster.withoutDevices : p.cluster.zones(zones);
        return (
          <section key={zones} class="zone">
            <div class="title">
              <h2>{title}</h2>
              {within.length > 1 && /^\d+$/.test(zones) && (
                <div class="actions">
                  <Button
                    kind="quiet"
                    do={() =>
                      showLoss(title, () => lossOf('zones', `r${within[0]?.region}z${zones}`))
                    }
                  >
                    {p.cluster.ifFails(title)}
                  </Button>
                </div>
              )}
            </div>
            {within.map((machine) => (
              <MachineCard key={machine.name} cloud={cloud} machine={machine} />
            ))}
          </section>
        );
      })}
    </div>
  );
}

/** A machine that was never in a cluster is named `controller`, but by this name under Hosts. */
function HostName() {
  const [machines] = useLoaded('hostname', machineLoads, 60_000);
  return <>{machines?.[0] && ` · ${machines[0].hostname}`}</>;
}

function MachineCard({ cloud, machine }: CloudProps & { readonly machine: Machine }) {
  const { name, address, state, since, maintenance, drain, ifLost } = machine;
  const notes = [...(maintenance?.pending ?? []), ...(drain ? [drain.text] : [])];
  return (
    <article class={`card machine ${state}`} aria-label={name}>
      <div>
        <div class="title">
          <h3>
            <ResourceName icon="server" of={name} />
          </h3>
          <MachineState of={machine} />
        </div>
        <small>
          {[
            roleOf(machine),
            address,
            state === 'down' && since && `${p.cluster.since} ${formatDateTime(since)}`,
            maintenance?.reason,
          ]
            .filter(Boolean)
            .join(' · ')}
          {name === 'controller' && <HostName />}
        </small>
      </div>
      <DeviceSum devices={devicesOf(cloud, machine)} />
      {notes.length > 0 && <Sentences of={notes} />}
      {state !== 'down' && (
        <div class="forecast">
          <p class="title">
            {p.cluster.ifItFails} <LossBadge of={ifLost} />
          </p>
          <Consequences of={ifLost} />
        </div>
      )}
      <div class="actions">
        <ActionButtons of={machineActions(cloud, machine)} />
      </div>
    </article>
  );
}
