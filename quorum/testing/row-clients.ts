/** Random clients of one row, and the history of their operations. */
import { expect } from 'vitest';
import { isFailure } from '#common';
import type { Cluster } from '../cluster.ts';
import type { RowValue, StoredRow, UpdateOutcome } from '../tables.ts';
import type { Operation, State } from './history.ts';
import type { TestReplicas } from './world.ts';

export const ref = { table: 'leases', partition: 'p', sort: 'row' };
const noBody = Buffer.alloc(0);

function rowOf(text: string): RowValue {
  // The text is in the body, so that a body from the wrong version is detected.
  return { meta: Buffer.from(text.slice(-1)), bytes: text.length, body: Buffer.from(text) };
}

function textOf(row: StoredRow | undefined): State {
  if (row === undefined) return undefined;
  const text = (row.body ?? noBody).toString();
  expect(row.meta.toString()).toBe(text.slice(-1));
  expect(row.bytes).toBe(text.length);
  return text;
}

export const expectsState =
  (seen: State, then: (state: State) => State) =>
  (state: State): State | 'refused' =>
    state === seen ? then(state) : 'refused';

export class Recorder {
  readonly history: Operation[] = [];
  private readonly world: TestReplicas;

  constructor(world: TestReplicas) {
    this.world = world;
  }

  /** `maybe` is the operation's effect if it succeeded despite reporting a failure. */
  async record<T>(
    what: string,
    run: () => Promise<T>,
    apply: (outcome: T) => Operation['apply'],
    maybe?: (state: State) => State,
  ): Promise<void> {
    const start = this.world.clock.monotonicMs();
    try {
      const outcome = await run();
      const end = this.world.clock.monotonicMs();
      this.history.push({
        what: `${what} ${describeOutcome(outcome)}`,
        start,
        end,
        apply: apply(outcome),
      });
    } catch (error) {
      // One device may have accepted a write that the full ones rejected.
      const isUncertain = (['unreachable', 'conflict', 'busy'] as const).some((kind) =>
        isFailure(error, kind),
      );
      if (!isUncertain) throw error;
      if (maybe !== undefined)
        this.history.push({ what: `${what}?`, start, end: Infinity, apply: maybe });
    }
  }
}

function describeOutcome(outcome: unknown): string {
  if (typeof outcome !== 'object' || outcome === null) return String(outcome);
  return JSON.stringify(outcome, (_, value: unknown) =>
    isBufferJson(value) ? Buffer.from(value.data).toString() : value,
  );
}

function isBufferJson(value: unknown): value is { readonly data: readonly number[] } {
  return typeof value === 'object' && value !== null && 'data' in value && 'type' in value;
}

class Refusal extends Error {}

export async function client(
  world: TestReplicas,
  cluster: Cluster,
  recorder: Recorder,
  { name, restMsMax = 20 }: { readonly name: string; readonly restMsMax?: number },
) {
  for (let step = 0; step < 5; step++) {
    await world.clock.sleep(world.random.unit() * restMsMax);
    const letter = `${name}${step}`;
    const kind = world.random.below(5);
    if (kind === 0) await put(cluster, recorder, letter);
    else if (kind === 1) await append(cluster, recorder, letter);
    else if (kind === 2) await createOnly(cluster, recorder, letter);
    else if (kind === 3) await remove(cluster, recorder);
    else await get(cluster, recorder);
  }
}

/** An unconditional operation must never fail with a conflict. */
async function plain<T>(work: Promise<T>): Promise<T> {
  try {
    return await work;
  } catch (error) {
    expect(isFailure(error, 'conflict')).toBe(false);
    throw error;
  }
}

function put(cluster: Cluster, recorder: Recorder, letter: string): Promise<void> {
  const set = () => letter;
  return recorder.record(
    `put ${letter}`,
    () => plain(cluster.tables.put(ref, rowOf(letter))),
    () => set,
    set,
  );
}

function remove(cluster: Cluster, recorder: Recorder): Promise<void> {
  const clear = () => undefined;
  return recorder.record(
    'delete',
    () => plain(cluster.tables.delete(ref)),
    () => clear,
    clear,
  );
}

function get(cluster: Cluster, recorder: Recorder): Promise<void> {
  const run = () => plain(cluster.tables.get(ref, { body: true }));
  return recorder.record('get', run, (row) => expectsState(textOf(row), (state) => state));
}

/** Not idempotent, so a duplicated or lost update is detected. */
function append(cluster: Cluster, recorder: Recorder, letter: string): Promise<void> {
  const longer = (state: State) => `${state ?? ''}+${letter}`;
  const run = () => cluster.tables.update(ref, (row) => rowOf(longer(textOf(row))));
  const seen = (outcome: UpdateOutcome) => expectsState(textOf(outcome.previous), longer);
  return recorder.record(`append ${letter}`, run, seen, longer);
}

/** A failed condition must be accurate, and must leave the row unchanged. */
async function createOnly(cluster: Cluster, recorder: Recorder, letter: string): Promise<void> {
  const run = async (): Promise<boolean> => {
    try {
      await cluster.tables.update(ref, (row) => {
        if (row !== undefined) throw new Refusal();
        return rowOf(letter);
      });
      return true;
    } catch (error) {
      if (error instanceof Refusal) return false;
      throw error;
    }
  };
  const apply = (created: boolean) => (state: State) => {
    if (created !== (state === undefined)) return 'refused' as const;
    return created ? letter : state;
  };
  const maybe = (state: State) => state ?? letter;
  return recorder.record(`create ${letter}`, run, apply, maybe);
}
