/** The volumes that are attached to a server. */

import { attach, attachmentsOf, type Server } from '../../api/compute.ts';
import { Problem } from '../../api/http.ts';
import {
  createVolume,
  defaultType,
  settleDeletedVolume,
  volumes,
} from '../../api/volumes/volumes.ts';
import { operands } from '../../command-arguments.ts';
import { RowActions } from '../../components/actions.tsx';
import { Commands } from '../../components/command.tsx';
import { Select, useFields } from '../../components/fields.tsx';
import { Form } from '../../components/form.tsx';
import { Card } from '../../components/layout.tsx';
import { ResourceName } from '../../components/name.tsx';
import { VolumePrice } from '../../components/price.tsx';
import { LoadProblem } from '../../components/problem.tsx';
import { SizeField } from '../../components/size-field.tsx';
import { textOf } from '../../components/toasts.tsx';
import { w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { useCollection } from '../../live/collection.ts';
import { isDeleting } from '../../live/pending-deletes.ts';
import { useLoaded } from '../../live/use-loaded.ts';
import { sizeIn } from '../../sizes.ts';
import { askToDetach, isBootDevice } from '../volumes/detach.tsx';
import { isLockedOut, takesVolumes } from './server-kinds.ts';

/** If the server refuses the new volume, which is still empty, the volume is deleted again. */
async function addVolume(server: Server, name: string, gibs: number): Promise<void> {
  const id = await createVolume(name, gibs);
  try {
    await attach(server.id, id);
  } catch (error) {
    const isRefused = error instanceof Problem && error.status >= 400 && error.status < 500;
    if (!isRefused)
      throw new Error(`${textOf(error)} ${p.server.volumeLeft(name)}`, { cause: error });
    await settleDeletedVolume(id, false);
    throw error;
  }
}

export function ServerVolumes({ server }: { readonly server: Server }) {
  const [attached, source] = useLoaded(server.id, () => attachmentsOf(server.id));
  const loaded = useCollection(volumes);
  const all = loaded ?? [];
  const type = useCollection(defaultType)?.[0]?.name;
  const available = all.filter(({ id, status }) => status === 'available' && !isDeleting(id));
  const [{ size, existing }, bind, reset] = useFields({
    size: '10 GiB',
    existing: available[0]?.id ?? '',
  });
  const gibs = sizeIn('GiB', size);
  // Detaching would shut a suspended server off.
  const mayDetach = server.status !== 'SUSPENDED' && !isLockedOut(server);
  const name = `${server.name}-${(attached?.length ?? 0) + 1}`;
  return (
    <Card title={w.nav.volumes}>
      <LoadProblem of={source} />
      {attached?.length === 0 && <p class="muted">{p.server.noDisks}</p>}
      <ul class="rows">
        {(loaded || volumes.problem.value) &&
          attached?.map(({ volumeId, device }) => {
            const volume = all.find(({ id }) => id === volumeId);
            const isRoot = isBootDevice(device);
            const label = volume?.name || (isRoot ? p.servers.bootVolume : volumeId);
            return (
              <li key={volumeId}>
                <span class="actions">
                  <ResourceName of={label} icon="volume" href={`/volumes/${volumeId}`} />
                  <small>
                    {device}
                    {volume && ` · ${volume.size} GiB`}
                  </small>
                </span>
                <RowActions
                  name={label}
                  of={[
                    !isRoot &&
                      mayDetach && {
                        label: p.volumes.detach,
                        icon: 'unlink',
                        isInline: true,
                        run: () => askToDetach({ id: volumeId, name: label }, server.id),
                      },
                  ]}
                />
              </li>
            );
          })}
      </ul>
      <Form
        isInline
        button={p.server.addDisk}
        disabled={!takesVolumes(server)}
        submit={() => addVolume(server, name, gibs)}
      >
        <SizeField
          label={w.size}
          hint={p.hints.volumeSize}
          step="GiB"
          min={1}
          {...bind('size')}
          required
        />
      </Form>
      <VolumePrice sizeGib={gibs} type={type} />
      {available.length > 0 && (
        <Form
          isInline
          button={p.server.attachDisk}
          disabled={!takesVolumes(server)}
          submit={() => attach(server.id, existing).then(reset)}
        >
          <Select
            label={p.server.freeDisk}
            hint={p.hints.freeVolume}
            options={available}
            {...bind('existing')}
            required
          />
        </Form>
      )}
      <Commands
        lines={[
          ['openstack', 'volume', 'create', '--size', String(gibs), ...operands(name)],
          ['openstack', 'server', 'add', 'volume', ...operands(server.name, name)],
        ]}
      />
    </Card>
  );
}
