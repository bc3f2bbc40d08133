/** Keys that do by themselves what is done most often. Whoever is disturbed by them turns them off. */
import { signal } from '@preact/signals';
import { Fragment } from 'preact';
import { useEffect } from 'preact/hooks';
import { Dialog } from '../components/dialog.tsx';
import { w } from '../i18n/index.ts';
import { openPalette } from './search.tsx';

const remembered = 'single keys';
const areOn = signal(localStorage.getItem(remembered) !== 'off');
const isOpen = signal(false);

const first = (what: string) => document.querySelector<HTMLElement>(`main ${what}`);

const acts: Readonly<Record<string, () => void>> = {
  '/': () => {
    const filter = first('input[type="search"]');
    if (filter === null) openPalette();
    else filter.focus();
  },
  // Some pages have a form of their own for it, others a line to be filled in.
  n: () => {
    const link = first('.title a.main');
    if (link === null) first('form input')?.focus();
    else link.click();
  },
  '?': () => {
    isOpen.value = true;
  },
};

/** Where keys are letters, or go to somebody else. */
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

function turn(on: boolean): void {
  areOn.value = on;
  localStorage.setItem(remembered, on ? 'on' : 'off');
}

export function Shortcuts() {
  useEffect(() => {
    addEventListener('keydown', onKey);
    return () => removeEventListener('keydown', onKey);
  }, []);
  return (
    <>
      <button type="button" class="link" onClick={() => (isOpen.value = true)}>
        {w.keys.title}
      </button>
      {isOpen.value && (
        <Dialog title={w.keys.title} kind="middle" close={() => (isOpen.value = false)}>
          <dl class="facts">
            {Object.entries({ 'Ctrl K': w.palette.title, ...w.keys.single }).map(([key, does]) => (
              <Fragment key={key}>
                <dt>
                  <kbd>{key}</kbd>
                </dt>
                <dd>{does}</dd>
              </Fragment>
            ))}
          </dl>
          <label class="check">
            <input
              type="checkbox"
              checked={areOn.value}
              onChange={(event) => turn(event.currentTarget.checked)}
            />
            {w.keys.on}
          </label>
        </Dialog>
      )}
    </>
  );
}
