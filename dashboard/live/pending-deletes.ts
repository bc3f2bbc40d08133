/** Pending deletions. Their resources are hidden, and reappear on undo. */
import { signal } from '@preact/signals';
import { runWithUndo } from '../components/toasts.tsx';
import { inlineName, w } from '../i18n/index.ts';

const leaving = signal<ReadonlySet<string>>(new Set());

export const isDeleting = (id: string): boolean => leaving.value.has(id);

interface Leaving {
  readonly id: string;
  readonly name: string;
  /** The ID may be reused, so it is hidden only until `remove` has reloaded the list. */
  readonly isReused?: boolean;
}

export function deleteLater(
  { id, name, isReused = false }: Leaving,
  remove: (isClosing: boolean) => Promise<unknown>,
): void {
  leaving.value = new Set([...leaving.value, id]);
  const show = () => {
    leaving.value = new Set([...leaving.value].filter((other) => other !== id));
  };
  runWithUndo(w.deleted(inlineName(name || id)), remove, (isDone) => {
    if (!isDone || isReused) show();
  });
}
