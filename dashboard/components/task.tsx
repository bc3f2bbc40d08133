/** A task of many steps. It ends whole, or says what remains and offers to continue. */

import { useSignal } from '@preact/signals';
import type { ComponentChildren } from 'preact';
import { useContext, useLayoutEffect, useMemo } from 'preact/hooks';
import { integer, w } from '../i18n/index.ts';
import { Button } from './button.tsx';
import { CloseDialog, holdDialogs } from './dialog.tsx';
import { FormDialog } from './form.tsx';

export interface TaskControl {
  /** Aborted when the user stops the task. */
  readonly signal: AbortSignal;
  /** Reports finished steps. Zero marks the start of the changes, after the checks. */
  readonly advance: (steps: number) => void;
}

interface TaskProps {
  readonly title: string;
  /** The number of steps. The task cannot start before it is known. */
  readonly total: number | undefined;
  /** Runs again after a failure, and must then skip the finished steps. */
  readonly run: (control: TaskControl) => Promise<unknown>;
  readonly isDangerous?: boolean;
  readonly children: ComponentChildren;
}

const reveal = (element: Element | null) => element?.scrollIntoView({ block: 'center' });

export function TaskDialog({ title, total, run, isDangerous = false, children }: TaskProps) {
  const close = useContext(CloseDialog);
  const aborter = useMemo(() => new AbortController(), []);
  const done = useSignal(0);
  const state = useSignal<'new' | 'running' | 'failed' | 'ended'>('new');
  const isAsking = useSignal(false);
  const isUnfinished = () => state.value === 'running' || state.value === 'failed';
  useLayoutEffect(() => () => aborter.abort(), []);
  useLayoutEffect(() => (isUnfinished() ? holdDialogs() : undefined), [isUnfinished()]);
  const advance = (steps: number) => {
    state.value = 'running';
    done.value += steps;
  };
  const submit = async () => {
    isAsking.value = false;
    if (state.value === 'failed') state.value = 'running';
    try {
      await run({ signal: aborter.signal, advance });
      state.value = 'ended';
    } catch (error) {
      state.value = done.value > 0 ? 'failed' : 'new';
      throw error;
    }
  };
  const askOrClose = () => {
    if (isUnfinished()) isAsking.value = true;
    else close?.();
  };
  const max = Math.max(total ?? 0, done.value);
  const progress = w.task.progress(integer(done.value), integer(max), integer(max - done.value));
  return (
    <CloseDialog.Provider value={askOrClose}>
      <FormDialog
        title={title}
        kind="middle"
        button={state.value === 'failed' ? w.task.resume : title}
        disabled={total === undefined}
        isDangerous={isDangerous}
        submit={submit}
      >
        <fieldset class="stack" disabled={isUnfinished()}>
          {children}
        </fieldset>
        {isUnfinished() && (
          <div class="field">
            <progress max={max} value={done.value} aria-label={title} />
            <p role="status">{progress}</p>
          </div>
        )}
        {isUnfinished() && isAsking.value && (
          <div ref={reveal} class="notice stack" role="alert">
            <p>{w.task.stopWhy}</p>
            <div class="actions">
              <Button do={() => (isAsking.value = false)}>{w.task.stay}</Button>
              <Button kind="danger" do={() => close?.()}>
                {w.task.stop}
              </Button>
            </div>
          </div>
        )}
      </FormDialog>
    </CloseDialog.Provider>
  );
}

/** Works through `queue`, and removes what is done. A step that fails is tried last next time. */
export async function drain<T>(
  queue: Set<T>,
  { signal, advance }: TaskControl,
  step: (item: T) => Promise<unknown>,
): Promise<void> {
  advance(0);
  for (const item of queue) {
    signal.throwIfAborted();
    queue.delete(item);
    try {
      await step(item);
    } catch (error) {
      queue.add(item);
      throw error;
    }
    advance(1);
  }
}

const namedMax = 8;

/** The first of the things that a task affects. */
export function FirstOf<T extends { readonly id: string }>({
  all,
  show,
}: {
  readonly all: readonly T[];
  readonly show: (one: T) => ComponentChildren;
}) {
  return (
    <ul class="plain">
      {all.slice(0, namedMax).map((one) => (
        <li key={one.id}>{show(one)}</li>
      ))}
      {all.length > namedMax && <li>{w.home.more(all.length - namedMax)}</li>}
    </ul>
  );
}
