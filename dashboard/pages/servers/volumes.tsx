/** The volumes that are attached to a server. */

import { attach, attachmentsOf, detach, type Server } from '../../api/compute.ts';
import { createVolume, defaultType, volumes } from '../../api/volumes/volumes.ts';
import { operands } from '../../command-arguments.ts';
import { RowActions } from '../../components/actions.tsx';
import { Commands } from '../../components/command.tsx';
import { Field, Select, useFields } from '../../components/fields.tsx';
import { Form } from '../../components/form.tsx';
import { Card } from '../../components/layout.tsx';
import { ResourceName } from '../../components/name.tsx';
import { VolumePrice } from '../../components/price.tsx';
import { LoadProblem } from '../../components/problem.tsx';
import { w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { useCollection } from '../../live/collection.ts';
import { isDeleting } from '../../live/pending-deletes.ts';
import { useLoaded } from '../../live/use-loaded.ts';

export function ServerVolumes({ server }: { readonly server: Server }) {
  const [attached, source] = useLoaded(server.id, () => attachmentsOf(server.id));
  const all = useCollection(volumes) ?? [];
  const type = useCollection(defaultType)?.[0]?.name;
  const available = all.filter(({ id, status }) => status === 'available' && !isDeleting(id));
  const [{ gibs, existing }, bind, reset] = useFields({
    gibs: '10',
    existing: available[0]?.id ?? '',
  });
  // Attaching would be refused, and detaching would shut the server off.
  const isSuspended = server.status === 'SUSPENDED';
  const name = `${server.name}-${(attached?.length ?? 0) + 1}`;
  return (
    <Card title={w.nav.volumes}>
      <LoadProblem of={source} />
      {attached?.length === 0 && <p class="muted">{p.server.noDisks}</p>}
      <ul class="rows">
        {attached?.map(({ volumeId, device }) => {
          const volume = all.find(({ id }) => id === volumeId);
          const label = volume?.name || volumeId;
          const isRoot = /[hsv]da$/.test(device);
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
                    !isSuspended && {
                      label: p.volumes.detach,
                      icon: 'unlink',
                      isInline: true,
                      run: () => detach(server.id, volumeId),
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
        disabled={server.status === 'BUILD' || isSuspended}
        submit={async () => attach(server.id, await createVolume(name, Number(gibs)))}
      >
        <Field
          label={p.volumes.size}
          hint={p.hints.volumeSize}
          type="number"
          min={1}
          {...bind('gibs')}
          required
        />
      </Form>
      <VolumePrice sizeGib={Number(gibs)} type={type} />
      {available.length > 0 && (
        <Form
          isInline
          button={p.server.attachDisk}
          disabled={isSuspended}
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
          ['openstack', 'volume', 'create', '--size', gibs, ...operands(name)],
          ['openstack', 'server', 'add', 'volume', ...operands(server.name, name)],
        ]}
      />
    </Card>
  );
}
