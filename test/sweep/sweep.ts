/** Runs operations on every kind that they apply to, and fails each of their calls in turn. */
import { messageOf } from '#common';
import type { Subject } from './fixture/kinds.ts';
import type { Call, Mode, Plan } from './machine/faults.ts';
import type { Operation } from './operations/operation.ts';
import { operations } from './operations/table.ts';
import { Scene } from './scene.ts';
import type { Snapshot, SnapshotKind } from './snapshot.ts';

export interface Selection {
  /** Whether to run a scene, by its name: `s3 CopyObject new on plain`. */
  selects(scene: string): boolean;
  /** Leaves out nothing that is like an earlier run; see `DESIGN.md`. */
  readonly isThorough: boolean;
}

export interface Tally {
  scenes: number;
  runs: number;
  /** One line for each scene and rule that it breaks. */
  readonly faults: string[];
  /** It has had its effect on some kind. */
  hasEffect: boolean;
}

export async function sweep(
  snapshot: Snapshot,
  name: string,
  selection: Selection,
): Promise<Tally> {
  const tally: Tally = { scenes: 0, runs: 0, faults: [], hasEffect: false };
  const operation = operations.get(name);
  if (operation === undefined) throw new Error(`There is no operation ${name}`);
  const { isThorough } = selection;
  const tried = new Set<string>();
  for (const stored of snapshot.kinds)
    for (const subject of subjectsOf(operation, stored)) {
      const title = `${name} on ${subject.project ? `the bucket ${subject.bucket}` : subject.kind}`;
      if (!selection.selects(title)) continue;
      const found = new Map<string, string[]>();
      const check = async (where: string, run: Promise<unknown>) => {
        tally.runs += 1;
        await run.catch((error: unknown) => {
          const fault = messageOf(error);
          found.set(fault, [...(found.get(fault) ?? []), where]);
        });
      };
      const scene = await Scene.prepare({
        snapshot,
        operation,
        kind: stored.kind,
        subject,
        isThorough,
      });
      if (scene === undefined) continue;
      tally.scenes += 1;
      await check('without a fault', scene.runClean());
      tally.hasEffect ||= scene.hasEffect;
      for (const plan of found.size === 0 ? plansOf(scene.calls) : []) {
        const point = pointOf(scene.calls, plan);
        if (operation.isLayered && !isThorough && !isOfWorkflow(scene.calls[plan.at])) continue;
        if (tried.has(point) && !isThorough) continue;
        tried.add(point);
        await check(`${plan.mode} ${plan.at} (${scene.calls[plan.at]?.name})`, scene.run(plan));
      }
      for (const [fault, runs] of found)
        tally.faults.push(
          `${title}, ${runs[0]}${runs[1] ? ` and ${runs.length - 1} more` : ''}: ${fault}`,
        );
    }
  return tally;
}

function subjectsOf({ on }: Pick<Operation, 'on'>, stored: SnapshotKind): readonly Subject[] {
  const { kind, subject, internal } = stored;
  if (typeof on !== 'string') return on.includes(subject.kind) ? [subject] : [];
  if (!kind.has.includes(on === 'bucket' ? 'object' : on)) return [];
  return on === 'bucket' ? [subject, ...internal] : [subject];
}

/** Not a call of the gateway to its stores, and not a poll of the executor. */
const isOfWorkflow = (call: Call | undefined): boolean =>
  call?.store === 'gateway' || (call?.store === 'sql' && !call.name.startsWith('select operation'));

/** A read has no effect, so a failure or a crash after it is the same as one before it. */
function plansOf(calls: readonly Call[]): Plan[] {
  return calls.flatMap(({ store, writes }, at) => {
    const modes: Mode[] = writes ? ['before', 'after', 'crash', 'outage'] : ['before'];
    // A workflow repeats a step that fails once, so only this mode undoes one that had its effect.
    if (writes && store === 'gateway') modes.push('outage after');
    return modes.map((mode) => ({ at, mode }));
  });
}

/**
 * Equal for faults that are alike: the same call after the same two writes to its store. Of a
 * series of equal calls, only the first and the last are told apart from the rest.
 */
function pointOf(calls: readonly Call[], { at, mode }: Plan): string {
  const own = calls.filter(({ store }) => store === calls[at]?.store);
  const index = calls.slice(0, at).filter((call) => own.includes(call)).length;
  const textOf = (call: Call | undefined) => `${call?.name} ${call?.outcome}`;
  const text = textOf(own[index]);
  if (mode === 'outage') return text;
  const writes = own
    .slice(0, index)
    .filter((call) => call.writes)
    .map(textOf);
  const path = writes.filter((one, n) => one !== writes[n - 1]).slice(-2);
  const [before, after] = [textOf(own[index - 1]), textOf(own[index + 1])];
  return `${mode} ${text} ${path} ${before === text} ${after === text}`;
}
