/** The entry of the pool's threads. It loads a task's module when the task first arrives. */
import { getPriority, setPriority } from 'node:os';
import { getHeapStatistics } from 'node:v8';
import type { MessagePort } from 'node:worker_threads';
import { Budget, threadProcessorMs } from './budget.ts';
import { type HostFunctions, loadTask } from './task.ts';
import {
  type Assignment,
  type HostReply,
  heldBytesOf,
  type Outcome,
  outcomeOf,
  type Report,
  type ThreadMessage,
  unwrap,
} from './task-messages.ts';

/** Gives the thread a third of the weight of a thread that serves requests. */
const niceIncrement = 5;
const niceMax = 19;

// Only on Linux does a thread have a priority of its own.
if (process.platform === 'linux') setPriority(Math.min(niceMax, getPriority() + niceIncrement));

export async function runTask(assignment: Assignment): Promise<Report> {
  const { port, used: before } = assignment;
  const run = await loadTask<unknown, unknown, HostFunctions>(assignment.module, assignment.name);
  const budget = new Budget(assignment.limits);
  budget.add(before);
  port.postMessage({ startedMs: threadProcessorMs() } satisfies ThreadMessage);
  const host = hostOver(port, assignment.hostNames);
  const stop = budget.countTime();
  const outcome = await outcomeOf(() => run(assignment.input, { budget, host }));
  stop();
  const { values, bytes, processorMs } = budget.used;
  const used = {
    values: values - before.values,
    bytes: bytes - before.bytes,
    processorMs: processorMs - before.processorMs,
  };
  return { outcome, used, heldBytes: heldBytesOf(getHeapStatistics()) };
}

function hostOver(port: MessagePort, names: readonly string[]): HostFunctions {
  const waiting = new Map<number, (outcome: Outcome) => void>();
  let nextId = 0;
  port.on('message', ({ id, outcome }: HostReply) => {
    waiting.get(id)?.(outcome);
    waiting.delete(id);
  });
  const call = (name: string, values: unknown[]) =>
    new Promise<Outcome>((resolve) => {
      const id = nextId++;
      waiting.set(id, resolve);
      port.postMessage({ id, name, values } satisfies ThreadMessage);
    }).then(unwrap);
  return Object.fromEntries(
    names.map((name) => [name, (...values: unknown[]) => call(name, values)]),
  );
}
