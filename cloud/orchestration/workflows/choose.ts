/**
 * Which resource stands for a name after a change. Until its stack commits, a replaced resource still exists, and it is preferred to its replacement:
 * it has the data. A new resource is created only if none of them can be what the revision wants.
 */
import { checkedKey, driftOf, type Judgement, judge, type Wanted } from '../plan/judge.ts';
import { configsOf } from '../stack-resources/configs.ts';
import { isCommitted, type ResourceRecord, withChange } from '../stack-resources/state.ts';
import type { StackView } from '../stacks/view.ts';
import { at } from '../template/value.ts';
import { inspected } from './inspect.ts';

export interface Choice {
  /** The current resource, or a replaced one that returns. */
  readonly thing: ResourceRecord;
  readonly judged: Judgement;
}

export async function choose(
  view: StackView,
  current: ResourceRecord,
  wanted: Omit<Wanted, 'find' | 'isUndoing'> & { readonly converges: boolean },
): Promise<Choice> {
  const { core, stack, content } = view;
  const isRollback = content.rollback !== undefined;
  const judged = async (thing: ResourceRecord): Promise<Choice> => ({
    thing,
    judged: await judge(thing, {
      ...wanted,
      find: configsOf(core, stack.project_id, thing.id).find,
      isUndoing: isRollback && isCommitted(stack, thing),
    }),
  });
  const own = await judged(await asItIs(view, current, wanted));
  const choices: Choice[] = [];
  for (const thing of candidates(view, current)) {
    const choice = thing === current ? own : await judged(await asItIs(view, thing, wanted));
    if (choice.judged.effect !== 'replace' && choice.judged.refusal === undefined) return choice;
    choices.push(choice);
  }
  return choices.find((one) => one.judged.refusal !== undefined) ?? own;
}

/** The best first. */
function candidates({ stack, things }: StackView, current: ResourceRecord): ResourceRecord[] {
  const replaced = things
    .filter(({ name, isCurrent }) => name === current.name && !isCurrent)
    .filter(({ status }) => status !== 'IN_PROGRESS')
    .reverse();
  if (replaced.length === 0) return [current];
  const all = [current, ...replaced];
  const committed = all.filter((one) => isCommitted(stack, one));
  return [...new Set([...committed, ...all])];
}

/**
 * A resource as a change has to take it. A failed check or deletion is no proof that it is broken now, and a replaced resource may have been deleted
 * by hand: these are inspected first, and so is every resource if the user asks to converge.
 */
async function asItIs(
  view: StackView,
  thing: ResourceRecord,
  { type, standsFor, converges }: Pick<Wanted, 'type' | 'standsFor'> & { converges: boolean },
): Promise<ResourceRecord> {
  const { row, state, status, action } = thing;
  if (type.visit !== undefined)
    return converges && status === 'COMPLETE'
      ? withChange(thing, {
          action: 'UPDATE',
          status: 'FAILED',
          reason: 'It is compared with its actual state',
        })
      : thing;
  if (row.stands_for !== standsFor || state.applied === null) return thing;
  if (status === 'COMPLETE')
    return converges || !thing.isCurrent ? ((await inspected(view, thing)) ?? thing) : thing;
  const isChecked = action === 'CHECK' && at(state.progress, checkedKey) === true;
  const isDoubted = isChecked
    ? Object.keys(driftOf(thing)).length === 0
    : action === 'DELETE' && type.check !== undefined;
  if (!isDoubted) return thing;
  return (await inspected(view, thing)) ?? withChange(thing, { action: 'UPDATE' });
}
