/** What can be done with a server in the state that it is in. */
import { useSignal } from '@preact/signals';
import { act, deleteServer, flavors, type Server } from '../../api/compute.ts';
import { operands, option } from '../../command-words.ts';
import { Button } from '../../components/button.tsx';
import { Commands } from '../../components/command.tsx';
import { Dialog } from '../../components/dialog.tsx';
import { Choice } from '../../components/form.tsx';
import { gib, w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { useCollection } from '../../live/collection.ts';
import { deleteLater } from '../../live/pending-deletes.ts';
import { go } from '../../routes.ts';

interface Action {
  readonly name: string;
  readonly input?: unknown;
  readonly label: string;
}

const rescue: Action = { name: 'rescue', input: {}, label: p.server.rescue };

/** By the server's status; the first is the likeliest. */
const actions: Readonly<Record<string, readonly Action[]>> = {
  ACTIVE: [
    { name: 'os-stop', label: p.server.stop },
    { name: 'reboot', input: { type: 'SOFT' }, label: p.server.restart },
    rescue,
  ],
  SHUTOFF: [{ name: 'os-start', label: p.server.start }, rescue],
  ERROR: [{ name: 'reboot', input: { type: 'HARD' }, label: p.server.restart }],
  PAUSED: [{ name: 'unpause', label: p.server.unpause }],
  SUSPENDED: [{ name: 'resume', label: p.server.resume }],
  RESCUE: [{ name: 'unrescue', label: p.server.unrescue }],
  VERIFY_RESIZE: [
    { name: 'confirmResize', label: p.server.confirm },
    { name: 'revertResize', label: p.server.revert },
  ],
};

export function Actions({ server }: { readonly server: Server }) {
  const isResizing = useSignal(false);
  const { id, status } = server;
  const isBusy = server['OS-EXT-STS:task_state'] !== null;
  const hasScreen = status === 'ACTIVE' || status === 'RESCUE';
  return (
    <>
      {status === 'VERIFY_RESIZE' && <p>{w.confirmWhy}</p>}
      <div class="actions">
        {hasScreen && (
          <a class="button" href="?console">
            {p.server.console}
          </a>
        )}
        {(actions[status] ?? []).map(({ name, input = null, label }) => (
          <Button key={name} disabled={isBusy} do={() => act(id, name, input)}>
            {label}
          </Button>
        ))}
        {(status === 'ACTIVE' || status === 'SHUTOFF') && (
          <Button
            disabled={isBusy}
            do={() => {
              isResizing.value = true;
            }}
          >
            {p.server.resize}
          </Button>
        )}
        <Button
          kind="danger"
          do={() => {
            deleteLater({ ...server, isReused: true }, (isClosing) => deleteServer(id, isClosing));
            go('/servers');
          }}
        >
          {w.delete}
        </Button>
      </div>
      {isResizing.value && (
        <Resize
          server={server}
          close={() => {
            isResizing.value = false;
          }}
        />
      )}
    </>
  );
}

function Resize({ server, close }: { readonly server: Server; readonly close: () => void }) {
  const others = useCollection(flavors)?.filter(({ name }) => name !== server.flavor.original_name);
  const chosen = useSignal<string | undefined>(undefined);
  const size = others?.find(({ id }) => id === chosen.value) ?? others?.[0];
  return (
    <Dialog title={p.server.resize} close={close}>
      <Choice
        label={p.servers.size}
        options={(others ?? []).map(({ id, name, vcpus, ram, disk }) => ({
          id,
          name,
          detail: p.servers.sizeOf(vcpus, gib(ram), disk),
        }))}
        value={size?.id}
        set={(id) => {
          chosen.value = id;
        }}
      />
      {size !== undefined && (
        <Button
          kind="main"
          do={async () => {
            await act(server.id, 'resize', { flavorRef: size.id });
            close();
          }}
        >
          {p.server.inSize(size.name)}
        </Button>
      )}
      <Commands
        lines={[
          [
            'openstack',
            'server',
            'resize',
            ...option('--flavor', size?.name ?? ''),
            ...operands(server.name),
          ],
        ]}
        send={() => act(server.id, 'resize', { flavorRef: size?.id ?? '' })}
      />
    </Dialog>
  );
}
