/** The field in the bar, and the palette that it opens. */
import { signal } from '@preact/signals';
import { useEffect } from 'preact/hooks';
import { type Entry, Palette } from '../components/palette.tsx';
import { w } from '../i18n/index.ts';
import { useFind } from './find.ts';

const isOpen = signal(false);

export const openPalette = (): void => {
  isOpen.value = true;
};

/** Ctrl K, or ⌘ K, opens it from everywhere. */
function onKey(event: KeyboardEvent): void {
  if (event.key.toLowerCase() !== 'k' || !(event.ctrlKey || event.metaKey)) return;
  event.preventDefault();
  openPalette();
}

export function Search({ pages }: { readonly pages: readonly Entry[] }) {
  useEffect(() => {
    addEventListener('keydown', onKey);
    return () => removeEventListener('keydown', onKey);
  }, []);
  return (
    <>
      <button type="button" class="search" onClick={openPalette}>
        {w.palette.title} <kbd>Ctrl K</kbd>
      </button>
      {isOpen.value && <Open pages={pages} />}
    </>
  );
}

const Open = ({ pages }: { readonly pages: readonly Entry[] }) => (
  <Palette useFind={(text) => useFind(text, pages)} close={() => (isOpen.value = false)} />
);
