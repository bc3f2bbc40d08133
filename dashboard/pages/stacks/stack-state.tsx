/** The status badge of a stack or its resources. */
import { State, type StateKind } from '../../components/state.tsx';
import { p } from '../../i18n/pages.ts';

const kinds: Readonly<Record<string, StateKind>> = { COMPLETE: 'good', FAILED: 'bad' };

export function stackKindOf(status: string): StateKind {
  if (status.startsWith('INIT')) return 'off';
  return kinds[status.split('_').at(-1) ?? ''] ?? 'working';
}

export const stackStatusLabel = (status: string): string =>
  p.stacks.states[status] ?? status.toLowerCase().replaceAll('_', ' ');

export const StackState = ({ status }: { readonly status: string }) => (
  <State word={stackStatusLabel(status)} kind={stackKindOf(status)} />
);
