/** Things that are about to be deleted: they are out of sight, and come back when the deletion is called off. */
import { signal } from '@preact/signals';
import { later } from '../components/toasts.tsx';
import { brief, w } from '../i18n/index.ts';

const leaving = signal<ReadonlySet<string>>(new Set());

export const isDeleting = (id: string): boolean => leaving.value.has(id);

interface Leaving {
  readonly id: string;
  readonly name: string;
  /** It may be put back later, or another thing have its id: it must not stay out of sight. Whoever removes it looks again first. */
  readonly isReused?: boolean;
}

/** Deletes a thing unless that is called off; `remove` is told whether it must go on without the page. */
export function deleteLater(
  { id, name, isReused = false }: Leaving,
  remove: (isClosing: boolean) => Promise<unknown>,
): void {
  leaving.value = new Set([...leaving.value, id]);
  const show = () => {
    leaving.value = new Set([...leaving.value].filter((other) => other !== id));
  };
  later(w.deleted(brief(name || id)), remove, (isDone) => {
    if (!isDone || isReused) show();
  });
}
