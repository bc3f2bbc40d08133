/** The sizes that servers can have. */
import { useSignal } from '@preact/signals';
import { createFlavor, deleteFlavor, flavors } from '../../api/compute.ts';
import { operands } from '../../command-words.ts';
import { Button } from '../../components/button.tsx';
import { Commands } from '../../components/command.tsx';
import { Filter, matches } from '../../components/filter.tsx';
import { Field } from '../../components/form.tsx';
import { InlineForm } from '../../components/inline-form.tsx';
import { More, shownMax } from '../../components/more.tsx';
import { Name } from '../../components/name.tsx';
import { LoadProblem } from '../../components/problem.tsx';
import { Table } from '../../components/table.tsx';
import { gib, w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { useCollection } from '../../live/collection.ts';
import { deleteLater, isDeleting } from '../../live/pending-deletes.ts';

const mibPerGib = 1024;

export function Flavors() {
  const all = useCollection(flavors)?.filter(({ id }) => !isDeleting(id));
  const shown = all?.filter(({ name }) => matches(name)) ?? [];
  const columns = [p.servers.name, w.home.uses.cpus, p.cloud.memory, p.cloud.disk, ''];
  return (
    <>
      <div class="title">
        <h1>{p.cloud.sizes}</h1>
      </div>
      <LoadProblem of={flavors} />
      <NewSize />
      <Filter of={all} />
      {all !== undefined && all.length > 0 && (
        <Table columns={columns}>
          {shown.slice(0, shownMax).map((flavor) => (
            <tr key={flavor.id}>
              <th scope="row">
                <Name of={flavor.name} />
              </th>
              <td data-label={w.home.uses.cpus}>{flavor.vcpus}</td>
              <td data-label={p.cloud.memory}>{gib(flavor.ram)}</td>
              <td data-label={p.cloud.disk}>{flavor.disk}</td>
              <td class="does">
                <Button
                  label={p.images.delete(flavor.name)}
                  do={() => deleteLater(flavor, (isClosing) => deleteFlavor(flavor.id, isClosing))}
                >
                  ✕
                </Button>
              </td>
            </tr>
          ))}
        </Table>
      )}
      <More of={shown} />
    </>
  );
}

function NewSize() {
  const wanted = useSignal({ name: '', vcpus: '1', gib: '1', disk: '10' });
  const { name, vcpus, gib: memory, disk } = wanted.value;
  const set = (change: Partial<typeof wanted.value>) => {
    wanted.value = { ...wanted.value, ...change };
  };
  const ram = Math.round(Number(memory) * mibPerGib);
  const isWhole = name !== '' && Number(vcpus) >= 1 && ram >= 1 && Number(disk) >= 0;
  const size = { name, vcpus: Number(vcpus), ram, disk: Number(disk) };
  const create = async () => {
    await createFlavor(size);
    set({ name: '' });
  };
  const numbers = { type: 'number', min: 0 } as const;
  return (
    <>
      <InlineForm kind="main" at="above" button={p.access.create} do={create} disabled={!isWhole}>
        <Field label={p.cloud.newSize} value={name} set={(value) => set({ name: value })} />
        <Field
          {...numbers}
          label={w.home.uses.cpus}
          value={vcpus}
          set={(value) => set({ vcpus: value })}
        />
        <Field
          {...numbers}
          label={p.cloud.memory}
          value={memory}
          set={(value) => set({ gib: value })}
        />
        <Field
          {...numbers}
          label={p.cloud.disk}
          value={disk}
          set={(value) => set({ disk: value })}
        />
      </InlineForm>
      <Commands
        lines={[
          [
            ...['openstack', 'flavor', 'create', '--vcpus', vcpus, '--ram', String(ram)],
            ...['--disk', disk, ...operands(name || 'NAME')],
          ],
        ]}
        send={() => createFlavor(size)}
      />
    </>
  );
}
