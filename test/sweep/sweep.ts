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
  /** Also fails the calls of a kind whose run without faults is like that of an earlier kind. */
  readonly isThorough: boolean;
}

export interface Tally {
  scenes: number;
  runs: number;
  /** One line for each scene and rule that it breaks. */
  readonly faults: string[];
  /** It has had its effect on some kind. */
  hasSucceeded: boolean;
}

export async function sweep(
  snapshot: Snapshot,
  name: string,
  selection: Selection,
): Promise<Tally> {
  const tally: Tally = { scenes: 0, runs: 0, faults: [], hasSucceeded: false };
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
      tally.hasSucceeded ||= scene.hasEffect;
      for (const plan of found.size === 0 ? plansOf(scene.calls) : []) {
        const point = pointOf(scene.calls, plan);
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

/** A read has no effect, so a failure or a crash after it is the same as one before it. */
function plansOf(calls: readonly Call[]): Plan[] {
  return calls.flatMap(({ writes }, at) => {
    const modes: Mode[] = writes ? ['before', 'after', 'crash', 'outage'] : ['before'];
    return modes.map((mode) => ({ at, mode }));
  });
}

/** Equal for two kinds whose calls to that store have had the same outcomes up to the fault. */
function pointOf(calls: readonly Call[], { at, mode }: Plan): string {
  const path = calls.slice(0, at + 1).filter(({ store }) => store === calls[at]?.store);
  return `${mode} ${path.map(({ name, outcome }) => `${name} ${outcome}`)}`;
}
