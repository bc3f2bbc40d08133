/** The actions that a server's status allows. */

import {
  deleteServer,
  flavors,
  renameServer,
  runServerAction,
  type Server,
  settleDeletedServer,
} from '../../api/compute.ts';
import { operands, option } from '../../command-arguments.ts';
import { type ActionList, deleteAction } from '../../components/actions.tsx';
import { Commands } from '../../components/command.tsx';
import { deletedActions } from '../../components/deleted.tsx';
import { showDialog } from '../../components/dialog.tsx';
import { Choice, useFields } from '../../components/fields.tsx';
import { confirmAction, FormDialog, namingAction } from '../../components/form.tsx';
import { inlineName } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { useCollection } from '../../live/collection.ts';
import { go } from '../../routes.ts';
import { can, canResizeTo, isLockedOut } from './server-kinds.ts';
import { flavorText } from './server-state.tsx';

interface Transition {
  readonly name: string;
  readonly input?: unknown;
  readonly label: string;
  /** Asks first. */
  readonly warning?: (name: string) => string;
}

const rescue: Transition = { name: 'rescue', input: {}, label: p.server.rescue };

/** By the server's status; the first is the likeliest. */
const actions: Readonly<Record<string, readonly Transition[]>> = {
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
    { name: 'revertResize', label: p.server.revert, warning: p.server.revertWhy },
  ],
};

export function serverActions(server: Server): ActionList {
  const { id, status } = server;
  if (status === 'SOFT_DELETED') return deletedActions(server, settleDeletedServer);
  const disabled = server['OS-EXT-STS:task_state'] !== null || isLockedOut(server);
  return [
    (status === 'ACTIVE' || status === 'RESCUE') &&
      can(server, 'screen') && {
        label: p.server.console,
        icon: 'console',
        isInline: true,
        run: () => go(`/servers/${id}?console`),
      },
    ...(actions[status] ?? [])
      .filter((one) => one !== rescue || can(server, 'rescue'))
      .map(({ name, input = null, label, warning }) => {
        const run = () => runServerAction(id, name, input);
        const ask = () => confirmAction(label, warning?.(inlineName(server.name)), run);
        return { label, disabled, run: warning ? ask : run };
      }),
    (status === 'ACTIVE' || status === 'SHUTOFF') &&
      can(server, 'move') && {
        label: p.server.resize,
        disabled,
        run: () => showDialog(<Resize server={server} />),
      },
    namingAction(p.buckets.modes.rename, 'edit', server.name, (name) => renameServer(id, name)),
    { ...deleteAction(server, deleteServer, true), disabled: isLockedOut(server) },
  ];
}

function Resize({ server }: { readonly server: Server }) {
  const others = useCollection(flavors)?.filter((one) => canResizeTo(server, one));
  const { ram, vcpus } = server.flavor;
  const larger = others?.find((one) => one.ram >= ram && one.vcpus >= vcpus);
  const [{ flavorRef }, bind] = useFields({ flavorRef: larger?.id ?? '' });
  const submit = () => runServerAction(server.id, 'resize', { flavorRef });
  return (
    <FormDialog title={p.server.resize} submit={submit} disabled={flavorRef === ''}>
      {others?.length === 0 ? (
        <p class="notice">{p.server.noFlavor}</p>
      ) : (
        <p class="muted">{p.server.resizeWhy}</p>
      )}
      <Choice
        label={p.servers.size}
        options={others?.map((flavor) => ({ ...flavor, detail: flavorText(flavor) })) ?? []}
        {...bind('flavorRef')}
      />
      <Commands
        lines={[
          [
            'openstack',
            'server',
            'resize',
            ...option('--flavor', flavorRef),
            ...operands(server.name),
          ],
        ]}
        send={submit}
      />
    </FormDialog>
  );
}
