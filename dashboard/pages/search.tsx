/** The search button of the top bar. */

import { signal } from '@preact/signals';
import { useEffect } from 'preact/hooks';
import { Icon } from '../components/icon.tsx';
import { Palette } from '../components/palette.tsx';
import { w } from '../i18n/index.ts';
import { useFind } from './find.ts';

const isOpen = signal(false);

export const openPalette = (): void => {
  isOpen.value = true;
};

function onKey(event: KeyboardEvent): void {
  if (event.key.toLowerCase() !== 'k' || !(event.ctrlKey || event.metaKey)) return;
  event.preventDefault();
  openPalette();
}

export function Search() {
  useEffect(() => {
    addEventListener('keydown', onKey);
    return () => removeEventListener('keydown', onKey);
  }, []);
  return (
    <>
      <button type="button" class="search" title={w.palette.title} onClick={openPalette}>
        <Icon name="search" />
        <span class="search-label">{w.palette.title}</span> <kbd>Ctrl K</kbd>
      </button>
      {isOpen.value && <Palette useFind={useFind} close={() => (isOpen.value = false)} />}
    </>
  );
}
