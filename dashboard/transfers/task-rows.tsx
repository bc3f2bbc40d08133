/** The progress and the outcome of the server's tasks. */

import { useEffect } from 'preact/hooks';
import {
  dismissTask,
  hasEnded,
  type ObjectTask,
  objectTasks,
  stopTask,
} from '../api/buckets/tasks.ts';
import { Button } from '../components/button.tsx';
import { Name } from '../components/name.tsx';
import { report } from '../components/toasts.tsx';
import { integer, w } from '../i18n/index.ts';
import { p } from '../i18n/pages.ts';
import { touchAll } from '../live/collection.ts';

const words = p.objectTasks;
const pollMs = 1_000;
const lingerMs = 6_000;

export const causeOf = (code: string): string =>
  Object.entries(words.causes).find(([known]) => known === code)?.[1] ?? words.refused(code);

function statusOf({ state, total, done, left, error }: ObjectTask): string {
  const counts = words.counts(integer(done), integer(Math.max(total, done + left)));
  if (state === 'failed') return causeOf(error?.code ?? '');
  if (state === 'stopped') return `${counts} ${words.stopped}`;
  if (state === 'stopping') return `${counts} ${words.stopping}`;
  if (error !== null) return `${counts} ${words.waiting}`;
  return state === 'checking' ? words.checking(integer(total)) : counts;
}

const verbOf = ({ action, target, keys }: ObjectTask): string =>
  words.actions[action === 'move' && target?.from === keys[0] ? 'rename' : action];

function TaskName({ task }: { readonly task: ObjectTask }) {
  const { bucket, keys, selected, target } = task;
  const what =
    selected > 1 ? `${bucket}: ${w.selectedCount(selected)}` : `${bucket}/${keys[0] ?? ''}`;
  return (
    <>
      <strong>{verbOf(task)}</strong>
      <Name of={what} />
      {target && <small>{words.to(`${target.bucket}/${target.to}`)}</small>}
    </>
  );
}

export function TaskProgress({
  task,
  isNamed,
}: {
  readonly task: ObjectTask;
  readonly isNamed?: true;
}) {
  const { state, total, done, left, problems } = task;
  return (
    <div class="task">
      {isNamed && <TaskName task={task} />}
      {!hasEnded(task) && (
        <progress
          aria-label={verbOf(task)}
          {...(state !== 'checking' && { max: Math.max(1, total), value: done + left })}
        />
      )}
      <small role="status">{statusOf(task)}</small>
      {hasEnded(task) && left > 0 && (
        <div class="field-error" role="alert">
          {state !== 'failed' && <p>{words.left(integer(left))}</p>}
          {problems.slice(0, 3).map(({ key, code }, at) => (
            <small key={at}>{words.problem(key, causeOf(code))}</small>
          ))}
        </div>
      )}
    </div>
  );
}

export function TaskRows({ tasks }: { readonly tasks: readonly ObjectTask[] }) {
  const running = tasks.filter((task) => !hasEnded(task)).length;
  useEffect(() => {
    if (running === 0) return;
    const timer = setInterval(() => document.hidden || objectTasks.touch(), pollMs);
    return () => {
      clearInterval(timer);
      touchAll();
    };
  }, [running]);
  return (
    <ul class="rows" aria-label={words.title}>
      {tasks.map((task) => (
        <TaskRow key={`${task.id} ${task.started_at}`} task={task} />
      ))}
    </ul>
  );
}

function TaskRow({ task }: { readonly task: ObjectTask }) {
  const refresh = () => objectTasks.refresh();
  const dismiss = () => dismissTask(task).then(refresh);
  const isFlawless = task.state === 'done' && task.left === 0;
  useEffect(() => {
    if (!isFlawless) return;
    const timer = setTimeout(() => dismiss().catch(report), lingerMs);
    return () => clearTimeout(timer);
  }, [isFlawless]);
  return (
    <li>
      <TaskProgress task={task} isNamed />
      {hasEnded(task) ? (
        <Button kind="quiet" do={dismiss}>
          {w.home.hide}
        </Button>
      ) : (
        <Button do={() => stopTask(task).then(refresh)}>{w.task.stop}</Button>
      )}
    </li>
  );
}
