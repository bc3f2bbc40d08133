/** Disks of the project, with the snapshots, copies and backups that were made of them. */
import { useSignal } from '@preact/signals';
import { backups } from '../../api/backups.ts';
import { isStorageOnly } from '../../api/session.ts';
import {
  beginVolume,
  deletedVolumes,
  settleDeleted,
  snapshots,
  volumes,
} from '../../api/volumes.ts';
import { operands } from '../../command-words.ts';
import { Commands } from '../../components/command.tsx';
import { Deleted } from '../../components/deleted.tsx';
import { Filter, matches } from '../../components/filter.tsx';
import { Field } from '../../components/form.tsx';
import { InlineForm } from '../../components/inline-form.tsx';
import { More, shownMax } from '../../components/more.tsx';
import { LoadProblem } from '../../components/problem.tsx';
import { VolumePrice } from '../../components/volume-price.tsx';
import { w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { useCollection } from '../../live/collection.ts';
import { isDeleting } from '../../live/pending-deletes.ts';
import { place } from '../../routes.ts';
import { lineageOf, type Node, narrowed } from './lineage.ts';
import { Row } from './rows.tsx';

const present = <T extends { readonly id: string }>(all: readonly T[] | undefined) =>
  (all ?? []).filter(({ id }) => !isDeleting(id));

export function Volumes() {
  const disks = useCollection(volumes);
  const all = lineageOf({
    volumes: present(disks),
    snapshots: present(useCollection(snapshots)),
    backups: present(useCollection(backups)),
  });
  const shown = narrowed(all, matches);
  return (
    <>
      <div class="title">
        <h1>{p.volumes.title}</h1>
      </div>
      {[volumes, snapshots, backups].map((of, at) => (
        <LoadProblem key={at} of={of} />
      ))}
      <NewVolume />
      {disks !== undefined && all.length === 0 && (
        <p class="empty">{isStorageOnly() ? p.volumes.none : p.volumes.empty}</p>
      )}
      <Filter of={disks} />
      {shown.length === 0 && all.length > 0 && <p class="empty">{w.noMatch}</p>}
      <Tree nodes={shown} />
      <Deleted of={deletedVolumes} settle={settleDeleted} />
    </>
  );
}

const Tree = ({ nodes }: { readonly nodes: readonly Node[] }) => (
  <>
    <ul class="tree">
      {nodes.slice(0, shownMax).map((node) => (
        <li key={node.resource.id}>
          <Row of={node} />
          {node.children.length > 0 && <Tree nodes={node.children} />}
        </li>
      ))}
    </ul>
    <More of={nodes} />
  </>
);

function NewVolume() {
  const name = useSignal('');
  const size = useSignal('10');
  const create = async () => {
    await beginVolume({ name: name.value, size: Number(size.value) });
    name.value = '';
  };
  return (
    <>
      <InlineForm
        kind="main"
        at="above"
        button={w.forms.volume}
        do={create}
        disabled={name.value === '' || !(Number(size.value) >= 1)}
      >
        <Field
          label={p.volumes.name}
          value={name.value}
          set={(value) => (name.value = value)}
          focus={place.value.query.has('new')}
        />
        <Field
          label={p.volumes.size}
          type="number"
          min={1}
          value={size.value}
          set={(value) => (size.value = value)}
        />
      </InlineForm>
      <VolumePrice size={Number(size.value)} />
      <Commands
        lines={[
          [
            'openstack',
            'volume',
            'create',
            '--size',
            size.value,
            ...operands(name.value || 'NAME'),
          ],
        ]}
        send={() => beginVolume({ name: name.value, size: Number(size.value) })}
      />
    </>
  );
}
