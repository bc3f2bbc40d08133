/** Toasts: confirmations, failures, and actions that can still be undone. */

import { signal } from '@preact/signals';
import { Problem, Refusal } from '../api/http.ts';
import { w } from '../i18n/index.ts';
import { problemText } from '../i18n/problem-text.ts';
import { Icon } from './icon.tsx';

interface Note {
  readonly id: number;
  readonly text: string;
  readonly detail?: string;
  readonly undo?: () => void;
  readonly isFailure: boolean;
}

const notes = signal<readonly Note[]>([]);
const failureMs = 15_000;
const successMs = 4_000;
const undoMs = 9_000;
let lastId = 0;

function add(note: Omit<Note, 'id'>): number {
  const id = ++lastId;
  notes.value = [...notes.value, { ...note, id }];
  return id;
}

function remove(id: number): void {
  notes.value = notes.value.filter((note) => note.id !== id);
}

export function notify(text: string): void {
  const note = add({ text, isFailure: false });
  setTimeout(() => remove(note), successMs);
}

export function textOf(error: unknown): string {
  if (error instanceof Refusal) return problemText(error);
  if (error instanceof Problem && error.code === 'unreachable') return w.noConnection;
  return error instanceof Error ? error.message : String(error);
}

export function report(error: unknown): void {
  const id = error instanceof Problem ? error.requestId : undefined;
  const detail = id === undefined ? {} : { detail: w.requestId(id) };
  const note = add({ text: textOf(error), isFailure: true, ...detail });
  setTimeout(() => remove(note), failureMs);
}

/** Delayed actions, which `finishAll` can run early. */
const waiting = new Set<(isClosing: boolean) => Promise<unknown>>();

/** Runs all delayed actions now, before the session ends. */
export async function finishAll(): Promise<void> {
  await Promise.all([...waiting].map((work) => work(false)));
}

addEventListener('pagehide', () => {
  for (const work of waiting) void work(true);
});

/**
 * Delays an action so that it can be undone. Closing the page runs it at once, with `isClosing`
 * set. `settled` learns whether it ran and succeeded.
 */
export function runWithUndo(
  text: string,
  work: (isClosing: boolean) => Promise<unknown>,
  settled: (isDone: boolean) => void = () => undefined,
): void {
  const end = () => {
    clearTimeout(timer);
    waiting.delete(now);
    remove(note);
  };
  const now = async (isClosing: boolean) => {
    end();
    try {
      await work(isClosing);
      settled(true);
    } catch (error) {
      settled(false);
      report(error);
    }
  };
  const undo = () => {
    end();
    settled(false);
  };
  const note = add({ text, isFailure: false, undo });
  const timer = setTimeout(() => void now(false), undoMs);
  waiting.add(now);
}

/** The open dialogs, topmost last. Toasts must render inside the topmost dialog to be visible. */
export const dialogs = signal<readonly string[]>([]);

interface NotesProps {
  readonly within?: string;
}

export function Toasts({ within }: NotesProps) {
  if (dialogs.value.at(-1) !== within) return null;
  return (
    <div class="toasts" role="status">
      {notes.value.map(({ id, text, detail, undo, isFailure }) => (
        <div key={id} class="toast">
          <Icon name={isFailure ? 'bad' : undo ? 'history' : 'good'} />
          <p>
            {text} {detail !== undefined && <small>{detail}</small>}
          </p>
          {(isFailure || undo) && (
            <button type="button" onClick={undo ?? (() => remove(id))}>
              {undo === undefined ? w.close : w.undo}
            </button>
          )}
        </div>
      ))}
    </div>
  );
}
