/** The search palette. */
import { useSignal } from '@preact/signals';
import { useEffect, useId } from 'preact/hooks';
import { w } from '../i18n/index.ts';
import { go } from '../routes.ts';
import { Dialog } from './dialog.tsx';

export interface Entry {
  readonly id: string;
  readonly name: string;
  readonly kind: string;
  readonly href: string;
}

interface PaletteProps {
  readonly useFind: (text: string) => readonly Entry[];
  readonly close: () => void;
}

export function Palette({ useFind, close }: PaletteProps) {
  const id = useId();
  const text = useSignal('');
  const at = useSignal(0);
  const found = useFind(text.value);
  const chosen = Math.min(at.value, found.length - 1);
  const idOf = (index: number) => `${id}-${index}`;
  const enter = (entry: Entry | undefined) => {
    if (entry === undefined) return;
    close();
    go(entry.href);
  };
  const keys: Readonly<Record<string, () => void>> = {
    ArrowDown: () => (at.value = (chosen + 1) % found.length),
    ArrowUp: () => (at.value = (chosen + found.length - 1) % found.length),
    Enter: () => enter(found[chosen]),
  };
  useEffect(() => {
    document.getElementById(idOf(chosen))?.scrollIntoView({ block: 'nearest' });
  }, [chosen]);
  return (
    <Dialog title={w.palette.title} kind="middle" close={close}>
      <input
        type="text"
        role="combobox"
        autofocus
        autocomplete="off"
        spellcheck={false}
        aria-label={w.palette.title}
        aria-expanded={found.length > 0}
        aria-controls={id}
        aria-activedescendant={found.length > 0 ? idOf(chosen) : undefined}
        value={text.value}
        onInput={(event) => {
          text.value = event.currentTarget.value;
          at.value = 0;
        }}
        onKeyDown={(event) => {
          const act = keys[event.key];
          if (act === undefined || event.isComposing) return;
          event.preventDefault();
          if (found.length > 0) act();
        }}
      />
      <div class="palette" role="listbox" id={id} aria-label={w.palette.title}>
        {found.map((entry, index) => (
          // biome-ignore lint/a11y/useKeyWithClickEvents: the field keeps the focus, and its keys choose.
          <div
            key={entry.id}
            id={idOf(index)}
            role="option"
            tabIndex={-1}
            aria-selected={index === chosen}
            onClick={() => enter(entry)}
          >
            <bdi>{entry.name}</bdi> <small>{entry.kind}</small>
          </div>
        ))}
      </div>
      {found.length === 0 && <p class="empty">{w.palette.nothing}</p>}
    </Dialog>
  );
}
