/** The actions that a stack's status allows. */

import {
  deleteStack,
  isStackInProgress,
  pathOf,
  resourcesOf,
  runStackAction,
  type Stack,
  type StackAction,
} from '../../api/stacks.ts';
import type { ActionList } from '../../components/actions.tsx';
import { confirmAction } from '../../components/form.tsx';
import { w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { go } from '../../routes.ts';

function actionsFor(stack: Stack): readonly StackAction[] {
  if (stack.status === 'UPDATE_IN_PROGRESS') return ['cancel_update'];
  if (isStackInProgress(stack)) return [];
  return [stack.status === 'SUSPEND_COMPLETE' ? 'resume' : 'suspend', 'check'];
}

export const stackActions = (stack: Stack): ActionList =>
  stack.status === 'DELETE_IN_PROGRESS'
    ? []
    : [
        { label: p.stacks.change, run: () => go(`${pathOf(stack)}?change`) },
        ...actionsFor(stack).map((action) => ({
          label: p.stacks.actions[action],
          run: () => runStackAction(stack, action),
        })),
        {
          label: w.delete,
          icon: 'delete',
          isInline: true,
          isDangerous: true,
          run: () => confirmDeletion(stack),
        },
      ];

async function confirmDeletion(stack: Stack): Promise<void> {
  const resources = await resourcesOf(stack);
  confirmAction(
    w.deleteNamed(stack.name),
    <>
      <p>{p.stacks.deleteWhy(resources.length)}</p>
      <ul class="rows">
        {resources.map(({ id, type }) => (
          <li key={id}>
            <bdi>{id}</bdi>
            <small>{type}</small>
          </li>
        ))}
      </ul>
    </>,
    () => deleteStack(stack).then(() => go('/stacks')),
  );
}
