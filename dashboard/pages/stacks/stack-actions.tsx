/** What can be done with a stack as it is now. */
import { useSignal } from '@preact/signals';
import {
  actOn,
  deleteStack,
  isUnderWay,
  type Resource,
  type Stack,
  type StackAction,
} from '../../api/stacks.ts';
import { Button } from '../../components/button.tsx';
import { Commands } from '../../components/command.tsx';
import { Dialog } from '../../components/dialog.tsx';
import { w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { go } from '../../routes.ts';

interface ActionsProps {
  readonly stack: Stack;
  readonly resources: readonly Resource[];
}

function actionsFor(stack: Stack): readonly StackAction[] {
  if (stack.status === 'UPDATE_IN_PROGRESS') return ['cancel_update'];
  if (isUnderWay(stack)) return [];
  return [stack.status === 'SUSPEND_COMPLETE' ? 'resume' : 'suspend', 'check'];
}

export function StackActions({ stack, resources }: ActionsProps) {
  const isAsked = useSignal(false);
  const isGoing = stack.status === 'DELETE_IN_PROGRESS';
  return (
    <div class="actions">
      {!isGoing && (
        <a class="button" href="?change">
          {p.stacks.change}
        </a>
      )}
      {actionsFor(stack).map((action) => (
        <Button key={action} do={() => actOn(stack, action)}>
          {p.stacks.actions[action]}
        </Button>
      ))}
      {!isGoing && (
        <Button kind="danger" do={() => (isAsked.value = true)}>
          {w.delete}
        </Button>
      )}
      {isAsked.value && <Removal {...{ stack, resources }} close={() => (isAsked.value = false)} />}
    </div>
  );
}

/** Nothing brings back what goes, so it is named first. */
const Removal = ({ stack, resources, close }: ActionsProps & { readonly close: () => void }) => (
  <Dialog title={p.access.delete(stack.name)} kind="middle" close={close}>
    <p>{p.stacks.deleteWhy(resources.length)}</p>
    <ul class="plain">
      {resources.map(({ id, type }) => (
        <li key={id}>
          <bdi>{id}</bdi> <small>{type}</small>
        </li>
      ))}
    </ul>
    <Button
      kind="danger"
      do={async () => {
        await deleteStack(stack);
        close();
        go('/stacks');
      }}
    >
      {p.access.delete(stack.name)}
    </Button>
    <Commands lines={[['openstack', 'stack', 'delete', '--yes', '--wait', stack.name]]} />
  </Dialog>
);
