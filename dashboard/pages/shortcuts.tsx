/** Single-key shortcuts, which the user can turn off. */

import { signal } from '@preact/signals';
import { useEffect } from 'preact/hooks';
import { Dialog, showDialog } from '../components/dialog.tsx';
import { Checkbox } from '../components/fields.tsx';
import { DetailList } from '../components/layout.tsx';
import { w } from '../i18n/index.ts';
import { openPalette } from './search.tsx';

const remembered = 'single keys';
const areOn = signal(localStorage.getItem(remembered) !== 'off');

const first = (what: string) => document.querySelector<HTMLElement>(`main ${what}`);

const acts: Readonly<Record<string, () => void>> = {
  '/': () => {
    const filter = first('input[type="search"]');
    if (filter === null) openPalette();
    else filter.focus();
  },
  n: () => first('.title .main')?.click(),
  '?': showShortcuts,
};

/** Elements that take keyboard input themselves. */
const typing = 'input, textarea, select, dialog, .screen';

function onKey(event: KeyboardEvent): void {
  const act = acts[event.key];
  const isTyped = event.target instanceof Element && event.target.closest(typing) !== null;
  const isChord = event.ctrlKey || event.metaKey || event.altKey;
  const isBusy = document.querySelector('dialog[open]') !== null;
  if (act === undefined || !areOn.value || isTyped || isChord || isBusy) return;
  event.preventDefault();
  act();
}

function setEnabled(on: boolean): void {
  areOn.value = on;
  localStorage.setItem(remembered, on ? 'on' : 'off');
}

export function useShortcuts(): void {
  useEffect(() => {
    addEventListener('keydown', onKey);
    return () => removeEventListener('keydown', onKey);
  }, []);
}

export function showShortcuts(): void {
  showDialog(<Shortcuts />);
}

const Shortcuts = () => (
  <Dialog title={w.keys.title} kind="middle">
    <DetailList of={{ 'Ctrl K': w.palette.title, ...w.keys.single }} />
    <Checkbox label={w.keys.on} value={areOn.value} set={setEnabled} />
  </Dialog>
);
