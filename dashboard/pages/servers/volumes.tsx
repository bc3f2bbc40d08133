/** Disks that a server has beside its own. */
import { useSignal } from '@preact/signals';
import { attach, attachmentsOf, detach, type Server } from '../../api/compute.ts';
import { createVolume, type Volume, volumes } from '../../api/volumes.ts';
import { operands } from '../../command-words.ts';
import { Button } from '../../components/button.tsx';
import { Commands } from '../../components/command.tsx';
import { Field, Pick } from '../../components/form.tsx';
import { InlineForm } from '../../components/inline-form.tsx';
import { Name } from '../../components/name.tsx';
import { LoadProblem } from '../../components/problem.tsx';
import { VolumePrice } from '../../components/volume-price.tsx';
import { p } from '../../i18n/pages.ts';
import { Collection, useCollection } from '../../live/collection.ts';
import { isDeleting } from '../../live/pending-deletes.ts';
import { useOwn } from '../../live/use-own.ts';

interface Disk {
  readonly id: string;
  readonly device: string;
}

const disksOf = async (serverId: string): Promise<readonly Disk[]> =>
  (await attachmentsOf(serverId)).map(({ volumeId, device }) => ({ id: volumeId, device }));

interface FreeDisksProps {
  readonly free: readonly Volume[];
  readonly add: (id: string) => Promise<void>;
}

/** Disks that are there already, of former servers perhaps. */
function FreeDisks({ free, add }: FreeDisksProps) {
  const chosen = useSignal<string | undefined>(undefined);
  // What was chosen may have gone to another server meanwhile.
  const id = free.find((one) => one.id === chosen.value)?.id ?? free[0]?.id;
  if (id === undefined) return null;
  const options = free.map((one) => ({
    id: one.id,
    name: one.name || one.id,
    detail: `${one.size} GiB`,
  }));
  return (
    <InlineForm button={p.server.attachDisk} do={() => add(id)}>
      <Pick
        {...{ label: p.server.freeDisk, options, value: id }}
        set={(value) => (chosen.value = value)}
      />
    </InlineForm>
  );
}

export function ServerVolumes({ server }: { readonly server: Server }) {
  const own = useOwn(() => new Collection<Disk>(() => disksOf(server.id)), server.id);
  const disks = useCollection(own) ?? [];
  const all = useCollection(volumes) ?? [];
  const size = useSignal('10');
  const next = `${server.name}-${disks.length + 1}`;
  const add = async (id: string) => {
    await attach(server.id, id);
    own.touch();
  };
  const create = async () => add(await createVolume(next, Number(size.value)));
  const free = all.filter(({ id, status }) => status === 'available' && !isDeleting(id));
  return (
    <section>
      <h2>{p.server.disks}</h2>
      <LoadProblem of={own} />
      {disks.length === 0 && <p class="empty">{p.server.noDisks}</p>}
      <ul class="rows">
        {disks.map(({ id, device }) => {
          const volume = all.find((one) => one.id === id);
          const name = volume?.name || id;
          return (
            <li key={id}>
              <span>
                <Name of={name} />{' '}
                <small>
                  {device} {volume !== undefined && `${volume.size} GiB`}
                </small>
              </span>
              {/* The disk that a server starts from stays with it. */}
              {!/[hsv]da$/.test(device) && (
                <Button
                  label={p.server.detach(name)}
                  do={async () => {
                    await detach(server.id, id);
                    own.touch();
                  }}
                >
                  ✕
                </Button>
              )}
            </li>
          );
        })}
      </ul>
      <InlineForm button={p.server.addDisk} do={create} disabled={!(Number(size.value) >= 1)}>
        <Field
          label={p.server.diskSize}
          type="number"
          value={size.value}
          set={(value) => (size.value = value)}
          min={1}
        />
      </InlineForm>
      <VolumePrice size={Number(size.value)} />
      <FreeDisks free={free} add={add} />
      <Commands
        lines={[
          ['openstack', 'volume', 'create', '--size', size.value, ...operands(next)],
          ['openstack', 'server', 'add', 'volume', ...operands(server.name, next)],
        ]}
      />
    </section>
  );
}
