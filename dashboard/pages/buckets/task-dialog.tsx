/** Starts a task of the server, and follows it. Closing the dialog leaves the task running. */

import { useSignal } from '@preact/signals';
import type { ComponentChildren } from 'preact';
import { useContext, useEffect, useMemo } from 'preact/hooks';
import {
  dismissTask,
  hasEnded,
  listTasks,
  type ObjectTask,
  objectTasks,
  startTasks,
  stopTask,
  type TaskOrder,
  tasksInDialog,
} from '../../api/buckets/tasks.ts';
import { Problem } from '../../api/http.ts';
import { sleep } from '../../backoff.ts';
import { Button } from '../../components/button.tsx';
import { CloseDialog, Dialog } from '../../components/dialog.tsx';
import { FieldError } from '../../components/fields.tsx';
import { Form } from '../../components/form.tsx';
import { finishAll } from '../../components/toasts.tsx';
import { w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { causeOf, TaskProgress } from '../../transfers/task-rows.tsx';

interface Props {
  readonly title: string;
  readonly isDangerous?: boolean;
  readonly disabled?: boolean;
  /** Throws to refuse the form. Undefined if the work needed no task. */
  readonly order: () => TaskOrder | Promise<TaskOrder | undefined>;
  /** Called if the dialog is still open when the work has ended. */
  readonly ended?: ((isComplete: boolean) => void) | undefined;
  readonly children: ComponentChildren;
}

const pollMsMax = 1_000;

export function ServerTaskDialog({ title, order, ended, children, ...form }: Props) {
  const close = useContext(CloseDialog);
  const tasks = useSignal<readonly ObjectTask[]>([]);
  const closing = useMemo(() => new AbortController(), []);
  const show = (shown: readonly ObjectTask[]) => {
    tasks.value = shown;
    if (!closing.signal.aborted) tasksInDialog.value = shown.map(({ id }) => id);
  };
  useEffect(
    () => () => {
      closing.abort();
      tasksInDialog.value = [];
      objectTasks.touch();
    },
    [],
  );
  const submit = async () => {
    // A pending deletion could otherwise remove an object that the task has written.
    await finishAll();
    const ordered = await order();
    try {
      if (ordered) for await (const task of startTasks(ordered)) show([...tasks.value, task]);
      for (let ms = 100; !tasks.value.every(hasEnded); ms = Math.min(1.5 * ms, pollMsMax)) {
        await sleep(ms);
        if (closing.signal.aborted) return;
        show(await reloaded(tasks.value));
      }
      const outcomes = tasks.value;
      const refusal = outcomes.length === 1 && outcomes[0] ? refusalOf(outcomes[0]) : undefined;
      // The other tasks stay in the corner of the page, with what they have left.
      const told = outcomes.filter((task) => refusal || (task.state === 'done' && task.left === 0));
      await Promise.all(told.map(dismissTask));
      await objectTasks.refresh();
      if (refusal) throw refusal;
      close?.();
      ended?.(told.length === outcomes.length);
    } finally {
      show([]);
    }
  };
  const current = tasks.value.find((task) => !hasEnded(task)) ?? tasks.value.at(-1);
  const secondary = current ? (
    <>
      <Button do={() => Promise.all(tasks.value.map(stopTask))}>{w.task.stop}</Button>
      <Button do={() => close?.()}>{p.objectTasks.inBackground}</Button>
    </>
  ) : (
    <Button do={() => close?.()}>{w.cancel}</Button>
  );
  return (
    <Dialog title={title} kind="middle">
      <Form {...form} button={title} submit={submit} secondary={secondary}>
        <fieldset class="stack" disabled={current !== undefined}>
          {children}
        </fieldset>
        {current && <TaskProgress task={current} />}
        {current && <p class="muted">{p.objectTasks.onServer}</p>}
      </Form>
    </Dialog>
  );
}

/** The tasks go on while the API is away, and a task that another tab has dismissed has ended. */
async function reloaded(tasks: readonly ObjectTask[]): Promise<readonly ObjectTask[]> {
  try {
    const all = await listTasks();
    return tasks.map((task) => all.find(({ id }) => id === task.id) ?? { ...task, state: 'done' });
  } catch (error) {
    const isPassing = error instanceof Problem && (error.status >= 500 || error.status === 0);
    if (!isPassing) throw error;
    return tasks;
  }
}

/** For a task that has changed nothing, so that the form can be corrected. */
function refusalOf({ state, done, left, problems, error }: ObjectTask): Error | undefined {
  if (state !== 'failed' || done > 0) return undefined;
  const key = problems[0]?.key;
  if (error?.code !== 'TargetExists' || key === undefined)
    return new Error(causeOf(error?.code ?? ''));
  const { keyExists, keysExist } = p.buckets;
  return new FieldError('path', left === 1 ? keyExists(key) : keysExist(key, left - 1));
}
