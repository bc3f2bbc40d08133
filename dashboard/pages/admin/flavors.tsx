/** Flavors. */

import { createFlavor, deleteFlavor, type Flavor, flavors } from '../../api/compute.ts';
import { operands } from '../../command-arguments.ts';
import { deleteAction } from '../../components/actions.tsx';
import { Commands } from '../../components/command.tsx';
import { Field, useFields } from '../../components/fields.tsx';
import { FormDialog, nameErrors } from '../../components/form.tsx';
import { Page } from '../../components/layout.tsx';
import { SizeField } from '../../components/size-field.tsx';
import { bulkDelete, nameColumn, numberColumn, Table } from '../../components/table.tsx';
import { size, w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { useCollection } from '../../live/collection.ts';
import { sizeIn } from '../../sizes.ts';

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
        numberColumn(p.cloud.disk, (row) => row.disk * 1024 ** 3, size),
      ]}
      actions={(row) => [deleteAction(row, deleteFlavor)]}
    />
  </Page>
);

function NewFlavor() {
  const [{ name, vcpus, memory, rootDisk }, bind] = useFields({
    name: '',
    vcpus: '1',
    memory: '1 GiB',
    rootDisk: '10 GiB',
  });
  const [ram, disk] = [sizeIn('MiB', memory), sizeIn('GiB', rootDisk)];
  const submit = () => createFlavor({ name, vcpus: Number(vcpus), ram, disk });
  return (
    <FormDialog
      title={w.forms.flavor}
      submit={submit}
      errors={{ name: nameErrors, memory: ['ram'] }}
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
      <SizeField
        label={w.home.uses.memory}
        hint={p.hints.memory}
        step="MiB"
        min={1}
        {...bind('memory')}
        required
      />
      <SizeField
        label={p.cloud.disk}
        hint={p.hints.rootDisk}
        step="GiB"
        {...bind('rootDisk')}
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
            String(disk),
            ...operands(name || 'NAME'),
          ],
        ]}
        send={submit}
      />
    </FormDialog>
  );
}
