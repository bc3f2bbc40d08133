/** Flavors. */

import { createFlavor, deleteFlavor, type Flavor, flavors } from '../../api/compute.ts';
import { operands } from '../../command-arguments.ts';
import { deleteAction } from '../../components/actions.tsx';
import { Commands } from '../../components/command.tsx';
import { Field, useFields } from '../../components/fields.tsx';
import { FormDialog } from '../../components/form.tsx';
import { Page } from '../../components/layout.tsx';
import { bulkDelete, nameColumn, numberColumn, Table } from '../../components/table.tsx';
import { size, w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { useCollection } from '../../live/collection.ts';

export const Flavors = () => (
  <Page title={w.nav.flavors} create={{ label: w.forms.flavor, form: <NewFlavor /> }}>
    <Table<Flavor>
      rows={useCollection(flavors)}
      source={flavors}
      hasFilter
      empty={['flavor', p.cloud.noFlavors]}
      bulk={bulkDelete(deleteFlavor)}
      columns={[
        nameColumn('flavor'),
        numberColumn(w.home.uses.cpus, (row) => row.vcpus),
        numberColumn(w.home.uses.memory, (row) => row.ram * 1024 ** 2, size),
        numberColumn(p.cloud.disk, (row) => row.disk),
      ]}
      actions={(row) => [deleteAction(row, deleteFlavor)]}
    />
  </Page>
);

function NewFlavor() {
  const [{ name, vcpus, memory, disk }, bind] = useFields({
    name: '',
    vcpus: '1',
    memory: '1',
    disk: '10',
  });
  const ram = Math.round(Number(memory) * 1024);
  const submit = () => createFlavor({ name, vcpus: Number(vcpus), ram, disk: Number(disk) });
  return (
    <FormDialog
      title={w.forms.flavor}
      submit={submit}
      errors={{ name: /name/i, memory: /\bram\b/i }}
    >
      <Field label={w.name} hint={p.hints.name} {...bind('name')} focus required />
      <Field
        label={w.home.uses.cpus}
        hint={p.hints.vcpus}
        type="number"
        min={1}
        {...bind('vcpus')}
        required
      />
      <Field
        label={p.cloud.memory}
        hint={p.hints.memory}
        type="number"
        min={0}
        step="any"
        {...bind('memory')}
        required
      />
      <Field
        label={p.cloud.disk}
        hint={p.hints.rootDisk}
        type="number"
        min={0}
        {...bind('disk')}
        required
      />
      <Commands
        lines={[
          [
            'openstack',
            'flavor',
            'create',
            '--vcpus',
            vcpus,
            '--ram',
            String(ram),
            '--disk',
            disk,
            ...operands(name || 'NAME'),
          ],
        ]}
        send={submit}
      />
    </FormDialog>
  );
}
