/** The project's detectors and port mirrors, and their newest alerts. */
import { servers } from '../../api/compute.ts';
import {
  type Alert,
  alerts,
  mirrorPorts,
  remove,
  type TapService,
  tapFlows,
  tapServices,
} from '../../api/functions/security.ts';
import { showDialog } from '../../components/dialog.tsx';
import { Field, Select, useFields, useSwitches } from '../../components/fields.tsx';
import { confirmedDelete, FormDialog } from '../../components/form.tsx';
import { Page, Section } from '../../components/layout.tsx';
import { displayName } from '../../components/name.tsx';
import { Price } from '../../components/price.tsx';
import { nameColumn, Table, textColumn, timeColumn } from '../../components/table.tsx';
import { moment, w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { useCollection } from '../../live/collection.ts';
import { usePolled } from '../../live/use-polled.ts';
import { Health } from './health.tsx';
import { EditPorts, namesOf, PortChoice, usePorts } from './ports.tsx';

export function Detection() {
  const ports = usePorts(false);
  const flows = usePolled(tapFlows);
  const allServers = useCollection(servers);
  const sourcesOf = ({ id }: TapService) =>
    (flows ?? []).filter((flow) => flow.tap_service_id === id).map((flow) => flow.source_port);
  return (
    <Page
      title={w.nav.detection}
      create={{ label: p.security.createDetector, form: <NewDetector /> }}
    >
      <Table<TapService>
        rows={usePolled(tapServices)}
        source={tapServices}
        empty={['search', p.security.noDetectors]}
        actions={(row) => [
          {
            label: p.security.editPorts,
            icon: 'edit',
            isInline: true,
            disabled: flows === undefined,
            run: () =>
              showDialog(
                <EditPorts
                  options={ports}
                  value={sourcesOf(row)}
                  save={(change) => mirrorPorts(row.id, change)}
                />,
              ),
          },
          confirmedDelete(displayName(row), p.security.deleteDetector, () =>
            remove('tap_service', row.id),
          ),
        ]}
        columns={[
          nameColumn('search'),
          { title: w.status, cell: (row) => <Health of={row} /> },
          textColumn(p.security.appliesTo, (row) => namesOf(ports, sourcesOf(row))),
          textColumn(p.security.inspectedBy, (row) =>
            row.port_id ? namesOf(ports, [row.port_id]) : 'Suricata',
          ),
        ]}
      />
      <Section title={p.security.alerts}>
        <Table<Alert>
          rows={usePolled(alerts)}
          source={alerts}
          empty={['alarm', p.security.noAlerts]}
          columns={[
            textColumn(p.security.signature, (row) => row.signature),
            textColumn(p.security.severity, (row) => p.security.severities[row.severity]),
            {
              title: p.security.server,
              cell: ({ server_id: id }) =>
                id && (
                  <a href={`/servers/${encodeURIComponent(id)}`}>{namesOf(allServers, [id])}</a>
                ),
            },
            textColumn(p.security.source, (row) => row.source_ip),
            textColumn(p.security.destination, (row) => row.destination_ip),
            timeColumn(p.security.time, (row) => row.detected_at, moment),
          ]}
        />
      </Section>
    </Page>
  );
}

function NewDetector() {
  const options = usePorts(false);
  const [{ name, port_id }, bind] = useFields({
    name: '',
    port_id: '',
  });
  const [bindPort, change] = useSwitches(
    options.map(({ id }) => id),
    [],
  );
  const types = [port_id ? 'service' : 'detector', ...change([]).map(() => 'flow')];
  return (
    <FormDialog
      title={p.security.createDetector}
      submit={() =>
        mirrorPorts(port_id ? { name, port_id } : { name, detector: 'suricata' }, change)
      }
    >
      <Field label={w.name} hint={p.hints.name} {...bind('name')} focus required />
      <PortChoice options={options} bind={bindPort} />
      <Select
        label={p.security.inspectedBy}
        hint={p.security.inspectedByHint}
        options={[{ id: '', name: 'Suricata' }, ...options]}
        {...bind('port_id')}
      />
      <Price of={types.map((type) => ({ kind: 'tap', facts: { type } }))} />
    </FormDialog>
  );
}
