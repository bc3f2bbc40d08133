/** A volume's exports: the form, the list, and the texts that connect a host. */
import { useSignal } from '@preact/signals';
import {
  createExport,
  deleteExport,
  type ExportConnection,
  exportsOf,
  type VolumeExport,
} from '../../api/volumes/exports.ts';
import { snapshots, type Volume } from '../../api/volumes/volumes.ts';
import { CodeBlock } from '../../components/copy.tsx';
import { Dialog, showDialog } from '../../components/dialog.tsx';
import {
  Checkbox,
  Choice,
  Field,
  FieldError,
  Select,
  useFields,
} from '../../components/fields.tsx';
import { confirmAction, FormDialog } from '../../components/form.tsx';
import { Section } from '../../components/layout.tsx';
import { KnownState } from '../../components/state.tsx';
import { nameColumn, Table, textColumn, timeColumn } from '../../components/table.tsx';
import { inlineName, w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { useCollection } from '../../live/collection.ts';
import { useLoaded } from '../../live/use-loaded.ts';

const words = p.volumes.exports;
const protocols = { nbd: 'NBD', tls: 'NBD + TLS', iscsi: 'iSCSI' } as const;
const validName = /^[\w-]{1,64}$/;

export const accessOf = (isReadOnly: boolean): string =>
  isReadOnly ? words.readOnly : words.readWrite;

export function NewExport({ volume }: { readonly volume: Volume }) {
  // Naming an existing export would share its credentials with a second host.
  const taken = new Set(volume.attachments.map(({ device }) => device));
  let number = 1;
  while (taken.has(`host-${number}`)) number++;
  const usual: string = location.protocol === 'https:' ? 'tls' : 'nbd';
  const initial = { name: `host-${number}`, kind: usual, isReadOnly: false, snapshot: '' };
  const [{ name, kind, isReadOnly, snapshot }, bind] = useFields(initial);
  const submit = async () => {
    if (!validName.test(name) || taken.has(name)) throw new FieldError('name', words.badName);
    const protocol = kind === 'iscsi' ? 'iscsi' : 'nbd';
    const spec = { name, protocol, tls: kind === 'tls', read_only: isReadOnly } as const;
    const point = snapshot !== '' && { snapshot_id: snapshot, read_only: true };
    showConnection(await createExport(volume.id, { ...spec, ...point }));
  };
  const own = (useCollection(snapshots) ?? []).filter(
    ({ volume_id, status }) => volume_id === volume.id && status === 'available',
  );
  const options = (['nbd', 'tls', 'iscsi'] as const).map((id) => ({
    id,
    name: protocols[id],
    detail: words.protocols[id],
  }));
  return (
    <FormDialog title={words.create} submit={submit}>
      <p class="muted">{words.hint}</p>
      <Field label={w.name} hint={p.hints.exportName} {...bind('name')} focus required />
      <Choice label={words.protocol} options={options} {...bind('kind')} />
      {own.length > 0 && (
        <Select
          label={words.content}
          hint={words.contentHint}
          options={[{ id: '', name: words.volumeItself }, ...own]}
          {...bind('snapshot')}
        />
      )}
      {snapshot === '' && <Checkbox label={words.readOnly} {...bind('isReadOnly')} />}
    </FormDialog>
  );
}

export function Exports({ volume }: { readonly volume: Volume }) {
  const [rows, source] = useLoaded(volume.id, () => exportsOf(volume.id));
  const all = useCollection(snapshots);
  const nameOf = (id: string) => inlineName(all?.find((one) => one.id === id)?.name || id);
  return (
    <Section title={words.title}>
      <Table<VolumeExport>
        rows={rows}
        source={source}
        empty={['connect', words.empty]}
        columns={[
          nameColumn('connect'),
          {
            title: w.status,
            kind: 'long',
            cell: ({ status, problem }) =>
              problem ? (
                <p class="field-error">{problem}</p>
              ) : (
                <KnownState of={status === 'attached' ? 'active' : status} words={words.states} />
              ),
          },
          textColumn(words.protocol, (row) => protocols[row.tls ? 'tls' : row.protocol]),
          textColumn(words.access, (row) =>
            row.snapshot_id === undefined
              ? accessOf(row.read_only)
              : `${words.readOnly} · ${p.volumes.points.kinds.snapshot} ${nameOf(row.snapshot_id)}`,
          ),
          timeColumn(w.created, (row) => row.created_at),
        ]}
        actions={(row) => [
          row.connection !== null && {
            label: p.buckets.connect,
            icon: 'code',
            needs: 'nothing',
            isInline: true,
            run: () => showConnection(row),
          },
          {
            label: words.remove,
            icon: 'unlink',
            isInline: true,
            run: () =>
              confirmAction(words.removeNamed(row.name), words.removeWhy, () => deleteExport(row)),
          },
        ]}
      />
    </Section>
  );
}

function showConnection({ name, connection, problem }: VolumeExport): void {
  showDialog(
    <Dialog title={words.connectTo(name)} kind="side broad">
      {connection ? <Snippets connection={connection} /> : <p class="problem">{problem}</p>}
    </Dialog>,
  );
}

/** By the first word of a snippet's key. */
const clients: Readonly<Record<string, string>> = { qemu: 'QEMU', nbd: 'nbd-client', uri: 'URI' };

function Snippets({ connection }: { readonly connection: ExportConnection }) {
  const { snippets, uri, warning } = connection;
  const tabs = Map.groupBy(Object.entries({ ...snippets, uri }), ([key]) => {
    const [client = key] = key.split('_');
    return clients[client] ?? client;
  });
  const current = useSignal([...tabs.keys()][0] ?? '');
  return (
    <>
      {warning && (
        <p class="notice" dir="auto">
          {warning}
        </p>
      )}
      <p class="muted">{words.secret}</p>
      <div class="tabs">
        {[...tabs.keys()].map((client) => (
          <button
            key={client}
            type="button"
            aria-current={client === current.value}
            onClick={() => (current.value = client)}
          >
            {client}
          </button>
        ))}
      </div>
      {tabs.get(current.value)?.map(([key, text]) => (
        <div key={key} class="field">
          <p>{words.snippets[key]}</p>
          <CodeBlock text={text} />
        </div>
      ))}
    </>
  );
}
