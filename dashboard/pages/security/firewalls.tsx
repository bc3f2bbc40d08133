/** The project's firewall groups. */
import {
  changeFirewallPorts,
  createFirewall,
  deleteFirewall,
  type Firewall,
  firewalls,
} from '../../api/functions/security.ts';
import { showDialog } from '../../components/dialog.tsx';
import { Field, splitList, useFields, useSwitches } from '../../components/fields.tsx';
import { confirmedDelete, FormDialog, nameErrors } from '../../components/form.tsx';
import { Page } from '../../components/layout.tsx';
import { displayName } from '../../components/name.tsx';
import { Price } from '../../components/price.tsx';
import { nameColumn, Table, textColumn } from '../../components/table.tsx';
import { w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { usePolled } from '../../live/use-polled.ts';
import { FirewallRules } from './firewall-rules.tsx';
import { Health } from './health.tsx';
import { EditPorts, namesOf, PortChoice, usePorts } from './ports.tsx';

export function Firewalls({ id }: { readonly id: string | undefined }) {
  const rows = usePolled(firewalls);
  const ports = usePorts(true);
  const chosen = rows?.find((one) => one.id === id);
  if (chosen !== undefined) return <FirewallRules firewall={chosen} />;
  return (
    <Page
      title={w.nav.firewalls}
      create={{ label: p.security.createFirewall, form: <NewFirewall /> }}
    >
      <Table<Firewall>
        rows={rows}
        source={firewalls}
        actions={(row) => [
          {
            label: p.security.editPorts,
            icon: 'edit',
            isInline: true,
            run: () =>
              showDialog(
                <EditPorts
                  options={ports}
                  value={row.ports}
                  save={(change) => changeFirewallPorts(row.id, change)}
                />,
              ),
          },
          row.name !== 'default' &&
            confirmedDelete(displayName(row), p.security.deleteFirewall, () => deleteFirewall(row)),
        ]}
        columns={[
          nameColumn('shield', (row) => `/firewalls/${row.id}`),
          { title: w.status, cell: (row) => <Health of={row} /> },
          textColumn(p.security.appliesTo, (row) => namesOf(ports, row.ports)),
        ]}
      />
    </Page>
  );
}

function NewFirewall() {
  const [{ name, open }, bind] = useFields({
    name: '',
    open: '22, 80, 443',
  });
  const options = usePorts(true);
  const [bindPort, change] = useSwitches(
    options.map(({ id }) => id),
    [],
  );
  const ports = change([]);
  return (
    <FormDialog
      title={p.security.createFirewall}
      errors={{ name: nameErrors, open: ['destination_port'] }}
      submit={() => createFirewall(name, ports, splitList(open.replaceAll('-', ':')))}
    >
      <Field label={w.name} hint={p.hints.name} {...bind('name')} focus required />
      <PortChoice options={options} bind={bindPort} />
      <Field label={p.security.openPorts} hint={p.security.openPortsHint} {...bind('open')} />
      <Price of={[{ kind: 'firewall', facts: { ports: ports.length } }]} />
    </FormDialog>
  );
}
