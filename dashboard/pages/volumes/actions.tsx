/** A volume's actions and their forms. */

import { attach, deletedServers, servers, settleDeletedServer } from '../../api/compute.ts';
import { isStorageOnly } from '../../api/session.ts';
import { createBackup } from '../../api/volumes/backups.ts';
import {
  beginVolume,
  createSnapshot,
  defaultType,
  extendVolume,
  renameVolume,
  type Volume,
  volumeTypes,
} from '../../api/volumes/volumes.ts';
import { operands, optional } from '../../command-arguments.ts';
import type { ActionList } from '../../components/actions.tsx';
import { Commands } from '../../components/command.tsx';
import { showDialog } from '../../components/dialog.tsx';
import { datedName, Field, Select, useFields } from '../../components/fields.tsx';
import { confirmAction, FormDialog, namingAction } from '../../components/form.tsx';
import { displayName } from '../../components/name.tsx';
import { VolumePrice } from '../../components/price.tsx';
import { SizeField } from '../../components/size-field.tsx';
import { notify } from '../../components/toasts.tsx';
import { inlineName, w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { useCollection } from '../../live/collection.ts';
import { go } from '../../routes.ts';
import { sizeIn } from '../../sizes.ts';
import { takesVolumes } from '../servers/server-kinds.ts';
import { askToDelete } from './delete.tsx';
import { askToDetach, isBootDevice } from './detach.tsx';
import { NewExport } from './exports.tsx';
import { typeName } from './type-name.ts';

/** New snapshots, backups and clones get a default name in the list, and a prompt on the page. */
export function volumeActions(volume: Volume, place: 'list' | 'page' = 'list'): ActionList {
  const { id, status } = volume;
  const name = displayName(volume);
  const dated = datedName(name);
  const isAvailable = status === 'available';
  const disabled = !isAvailable && status !== 'in-use';
  const serverId = isStorageOnly()
    ? undefined
    : volume.attachments.find((one) => one.server_id)?.server_id;
  const isBoot = volume.attachments.some((one) => one.server_id && isBootDevice(one.device));
  const deleted = deletedServers.items.value?.find((server) => server.id === serverId);
  const server = servers.items.value?.find((one) => one.id === serverId);
  const copying: typeof namingAction = (label, icon, initial, create) => ({
    ...namingAction(label, icon, initial, create),
    ...(place === 'list' && {
      run: () => create(initial).then(() => notify(`${label}: ${inlineName(initial)}`)),
    }),
    isInline: icon === 'snapshot',
    disabled,
  });
  return [
    {
      label: p.volumes.exports.create,
      icon: 'connect',
      disabled,
      run: () => showDialog(<NewExport volume={volume} />),
    },
    isAvailable &&
      !isStorageOnly() && {
        label: p.server.attachDisk,
        icon: 'link',
        run: () => showDialog(<AttachVolume volume={volume} />),
      },
    typeof serverId === 'string' &&
      (deleted !== undefined || !isBoot) && {
        label: p.volumes.detach,
        icon: 'unlink',
        // Detaching would shut the server off.
        disabled: server?.status === 'SUSPENDED',
        run: () =>
          deleted
            ? confirmAction(w.deleteForGood(deleted.name), p.volumes.heldByDeleted, () =>
                settleDeletedServer(serverId, false),
              )
            : askToDetach(volume, serverId),
      },
    copying(p.server.snapshot, 'snapshot', dated, (chosen) => createSnapshot(id, chosen)),
    copying(p.volumes.backUp, 'backup', dated, (chosen) => createBackup(volume, chosen)),
    copying(p.volumes.copy, 'copy', p.volumes.copyOf(name), async (chosen) => {
      const clone = await beginVolume({ name: chosen, source_volid: id });
      if (place === 'page') go(`/volumes/${clone}`);
    }),
    {
      label: p.volumes.grow,
      icon: 'extend',
      disabled,
      run: () => showDialog(<ExtendVolume volume={volume} />),
    },
    namingAction(p.buckets.modes.rename, 'edit', name, (chosen) => renameVolume(id, chosen)),
    {
      label: w.delete,
      icon: 'delete',
      isInline: true,
      isDangerous: true,
      run: () => askToDelete(volume),
      disabled: !isAvailable && !status.startsWith('error'),
    },
  ];
}

const errors = { size: ['size', 'new_size', 'over-quota'] };

export function NewVolume() {
  const types = useCollection(volumeTypes) ?? [];
  const usual = useCollection(defaultType)?.[0]?.name ?? '';
  const [{ name, size, type }, bind] = useFields({ name: '', size: '10 GiB', type: usual });
  const gibs = sizeIn('GiB', size);
  const chosen = type === usual ? '' : type;
  const options = types.map((one) => ({ id: one.name, name: typeName(one.name) }));
  const submit = () => beginVolume({ name, size: gibs, ...(chosen && { volume_type: chosen }) });
  return (
    <FormDialog title={w.forms.volume} submit={submit} errors={errors}>
      <Field label={w.name} hint={p.hints.name} {...bind('name')} focus required />
      <SizeField
        label={w.size}
        hint={p.hints.volumeSize}
        step="GiB"
        min={1}
        {...bind('size')}
        required
      />
      {types.length > 1 && (
        <Select label={w.type} hint={p.hints.volumeType} options={options} {...bind('type')} />
      )}
      <VolumePrice sizeGib={gibs} type={type} />
      <Commands
        lines={[
          [
            'openstack',
            'volume',
            'create',
            '--size',
            String(gibs),
            ...optional('--type', chosen),
            ...operands(name || 'NAME'),
          ],
        ]}
        send={submit}
      />
    </FormDialog>
  );
}

function ExtendVolume({ volume }: { readonly volume: Volume }) {
  const [{ size }, bind] = useFields({ size: `${volume.size + 1} GiB` });
  const gibs = sizeIn('GiB', size);
  const submit = () => extendVolume(volume.id, gibs);
  return (
    <FormDialog title={p.volumes.grow} kind="middle" submit={submit} errors={errors}>
      <SizeField
        label={w.size}
        hint={p.hints.extend}
        step="GiB"
        min={volume.size + 1}
        {...bind('size')}
        focus
        required
      />
      <Commands
        lines={[
          ['openstack', 'volume', 'set', '--size', String(gibs), ...operands(displayName(volume))],
        ]}
        send={submit}
      />
    </FormDialog>
  );
}

function AttachVolume({ volume }: { readonly volume: Volume }) {
  const all = useCollection(servers)?.filter(takesVolumes) ?? [];
  const [{ server }, bind] = useFields({ server: all[0]?.id ?? '' });
  return (
    <FormDialog title={p.server.attachDisk} kind="middle" submit={() => attach(server, volume.id)}>
      <Select
        label={p.alarms.server}
        hint={p.hints.attachTo}
        options={all}
        {...bind('server')}
        required
      />
    </FormDialog>
  );
}
