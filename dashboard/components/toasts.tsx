/** Toasts: confirmations, failures, and actions that can still be undone. */

import { signal } from '@preact/signals';
import { Problem } from '../api/http.ts';
import { inlineName, w } from '../i18n/index.ts';
import { knownName } from '../live/collection.ts';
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

/** Some OpenStack messages begin with one, such as `VolumeSizeExceedsAvailableQuota: `. */
const exceptionName = /^(?:[A-Z][a-z]+){3,}: /;

export function notify(text: string): void {
  const note = add({ text, isFailure: false });
  setTimeout(() => remove(note), successMs);
}

/** The APIs keep OpenStack's wording, which names policy rules, JSON paths and IDs. */
const byPolicy =
  /^Policy doesn't allow|disallowed by policy|^You are not authorized to|^RBAC Authorization/;
const fieldPath = /^(?:Invalid input: )?Invalid input for field '(?:[^']*\/)?([^'/]+)': /;
const ids = /\b[0-9a-f]{8}(?:-?[0-9a-f]{4}){3}-?[0-9a-f]{12}\b/g;

export function textOf(error: unknown): string {
  if (!(error instanceof Problem)) return error instanceof Error ? error.message : String(error);
  if (error.code === 'unreachable') return w.noConnection;
  if (error.status === 403 && byPolicy.test(error.message)) return w.notAllowed;
  return error.message
    .replace(exceptionName, '')
    .replace(fieldPath, (_, field: string) => `${w.invalidField(field.replaceAll('_', ' '))} `)
    .replace(ids, (id) => {
      const name = knownName(id);
      return name ? inlineName(name) : id;
    });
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

/** The open dialogs, topmost last. Toasts must render inside that one to be visible. */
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
