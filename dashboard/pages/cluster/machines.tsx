/** Machines, devices, compute hosts and regions. */
import { health } from '../../api/cloud.ts';
import { isStorageOnly } from '../../api/session.ts';
import { QueryDialog } from '../../components/dialog.tsx';
import { Icon } from '../../components/icon.tsx';
import { Page } from '../../components/layout.tsx';
import { w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { usePolled } from '../../live/use-polled.ts';
import { withQuery } from '../../routes.ts';
import { Devices, NewDevice } from './devices.tsx';
import { Jobs } from './disks.tsx';
import { Hosts } from './hosts.tsx';
import { Figures, Incident } from './incident.tsx';
import { NewMachine } from './new-machine.tsx';
import { FurthestBehind, JoinedRegions } from './regions.tsx';
import { LastRingChange, Repair, RingChange } from './ring-change.tsx';
import { TooFewCopies } from './too-few-copies.tsx';
import { Topology } from './topology.tsx';

export function Machines() {
  const cloud = usePolled(health, 2_000)?.[0];
  return (
    <Page
      title={w.nav.machines}
      actions={
        <>
          <a class="button" href="/machines/load">
            <Icon name="usage" />
            {p.cluster.load}
          </a>
          <a class="button" href="/machines/log">
            <Icon name="audit" />
            {p.cluster.log.title}
          </a>
          <a class="button" href={withQuery({ device: '' })}>
            <Icon name="volume" />
            {w.forms.device}
          </a>
        </>
      }
      create={{ label: w.forms.machine, form: cloud && <NewMachine cloud={cloud} /> }}
    >
      <Incident />
      {cloud && (
        <Figures>
          <Repair cloud={cloud} />
          <RingChange change={cloud.ring} />
          <Topology cloud={cloud} />
          <JoinedRegions regions={cloud.joinedRegions} />
          <TooFewCopies regions={cloud.joinedRegions} />
          <FurthestBehind regions={cloud.joinedRegions} />
          <Devices cloud={cloud} />
          {!cloud.isWithoutController && !isStorageOnly() && <Hosts />}
          <Jobs cloud={cloud} />
          <LastRingChange change={cloud.ring} />
        </Figures>
      )}
      <QueryDialog param="device">{cloud && <NewDevice cloud={cloud} />}</QueryDialog>
    </Page>
  );
}
