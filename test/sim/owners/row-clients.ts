/** The clients of one row, which may be moving to another shard, and their checks. */
import type { RowChange, RowRef, RowValue, StoredRow, WriteOptions, WriteOutcome } from '#quorum';
import { isLinearizable, type Operation, type State } from '../../../quorum/testing/history.ts';
import type { Member, Mesh } from './member.ts';
import { workingTree } from './release.ts';

export const shards = { table: 'object', from: 'old', to: 'new' } as const;
const moveSteps = [undefined, 'detect', 'seal', 'carry'] as const;
export const movedStep = moveSteps.length;

/** The row at a step of its move. Each step has a higher fence. */
export function refAt(step: number): RowRef {
  const ref = { table: shards.table, sort: 'row', fence: { scope: 'c', epoch: step } };
  if (step === movedStep) return { ...ref, partition: shards.to, epoch: 1 };
  const move = moveSteps[step];
  const passage = move && { to: shards.to, step: move, epoch: 1 };
  return { ...ref, partition: shards.from, ...(passage && { passage }) };
}

const rowOf = (text: string): RowValue => {
  const bytes = Buffer.from(text);
  return { meta: bytes, bytes: 0, body: bytes };
};
const textOf = (row: StoredRow | undefined): State => row?.meta.toString();
const expecting = (seen: State, next: State) => (state: State) =>
  state === seen ? next : ('refused' as const);

type Run<T> = (ref: RowRef, options: Pick<WriteOptions, 'resume'>) => Promise<T>;

export class RowClients {
  /** The step of the row's move. A member learns it when it is fenced. */
  step = 0;
  readonly failures: string[] = [];
  private readonly history: Operation[] = [];
  private readonly knownSteps = new Map<Member, number>();
  /** When a writer was told that it may free each value's blobs. */
  private readonly freedMs = new Map<State, number>();
  private readonly reads: { readonly text: State; readonly startMs: number }[] = [];
  private readonly mesh: Mesh;

  constructor(mesh: Mesh) {
    this.mesh = mesh;
  }

  get operations(): number {
    return this.history.length;
  }

  violations(): string[] {
    const revived = this.reads.flatMap(({ text, startMs }) =>
      startMs > (this.freedMs.get(text) ?? Infinity) ? `${text} was read after it was freed` : [],
    );
    // A value that nobody has seen explains nothing, and would only multiply the orders to try.
    const seen = this.reads.map(({ text }) => text).join();
    const isUnseen = ({ what, end }: Operation) =>
      end === Infinity && !seen.includes(/ (\w\d): /.exec(what)?.[1] ?? '');
    const wrong = isLinearizable(this.history.filter((one) => !isUnseen(one)))
      ? revived[0]
      : 'the row is not linearizable';
    const lines = this.history
      .toSorted((one, other) => one.start - other.start)
      .map(
        ({ what, start, end }) => `
    ${start.toFixed(2)} to ${end.toFixed(2)} ${what}`,
      );
    return wrong === undefined ? [] : [`${wrong}:${lines.join('')}`];
  }

  async any(member: Member, name: string): Promise<void> {
    const { tables } = member.life.cluster;
    const kind = this.mesh.random.below(8);
    if (kind < 3) {
      const put: Run<WriteOutcome> = (ref, how) => tables.put(ref, rowOf(name), how);
      await this.overwrite(member, put, name);
    } else if (kind === 3) await this.overwrite(member, (ref, how) => tables.delete(ref, how));
    else if (kind === 4) await this.update(member, name, (state) => state ?? name);
    else if (kind < 7) await this.update(member, name, (state) => `${state ?? ''}+${name}`);
    else await this.get(member);
  }

  /** False if the read failed. */
  async get(member: Member): Promise<boolean> {
    const startMs = this.mesh.time.monotonicMs();
    const get: Run<State> = (ref) => member.life.cluster.tables.get(ref).then(textOf);
    return await this.record(member, 'get', get, (text) => {
      this.reads.push({ text, startMs });
      return [`${text}`, expecting(text, text)];
    });
  }

  private overwrite(member: Member, run: Run<WriteOutcome>, text?: string): Promise<boolean> {
    const set = () => text;
    const done = ({ previous }: WriteOutcome) => {
      // Release 0.7 names the value itself if a reader has written it back, and keeps its blobs.
      const isKept = member.release !== workingTree && textOf(previous) === text;
      if (previous !== undefined && !isKept)
        this.freedMs.set(textOf(previous), this.mesh.time.monotonicMs());
      return [`over ${textOf(previous)}`, set] as const;
    };
    return this.record(member, `set ${text}`, run, done, set);
  }

  private update(member: Member, name: string, next: (state: State) => string): Promise<boolean> {
    const change: RowChange = (row) =>
      next(textOf(row)) === textOf(row) ? 'keep' : rowOf(next(textOf(row)));
    const run: Run<State> = async (ref, how) =>
      textOf((await member.life.cluster.tables.update(ref, change, how)).previous);
    const startMs = this.mesh.time.monotonicMs();
    const done = (seen: State) => {
      this.reads.push({ text: seen, startMs });
      return [`${seen} to ${next(seen)}`, expecting(seen, next(seen))] as const;
    };
    return this.record(member, `update ${name}`, run, done, next);
  }

  /** `maybe` is the effect of a write whose outcome is unknown. */
  private async record<T>(
    member: Member,
    request: string,
    run: Run<T>,
    done: (result: T) => readonly [string, Operation['apply']],
    maybe?: Operation['apply'],
  ): Promise<boolean> {
    const { time } = this.mesh;
    const start = time.monotonicMs();
    const what = `m${member.id} ${request}`;
    let isRefused = false;
    try {
      const ending = this.fenced(member, run).then((result) => ({ result }));
      const ended = await Promise.race([ending, member.life.died.promise]);
      if (ended !== 'died') {
        const [said, apply] = done(ended.result);
        this.history.push({ what: `${what}: ${said}`, start, end: time.monotonicMs(), apply });
        return true;
      }
    } catch (error) {
      if (!(error instanceof member.release.Failure) || error.kind === 'bug') throw error;
      this.failures.push(`${what}: ${error.message}`);
      // Release 0.7 reports an unknown outcome as a conflict too.
      isRefused = error.kind === 'conflict' && member.release === workingTree;
    }
    if (maybe !== undefined && !isRefused)
      this.history.push({ what: `${what}: unknown`, start, end: Infinity, apply: maybe });
    return false;
  }

  /** Repeats a fenced request at the current step, as `ShardedTables` does. */
  private async fenced<T>(member: Member, run: Run<T>): Promise<T> {
    let resume: WriteOptions['resume'];
    for (;;)
      try {
        return await run(refAt(this.knownSteps.get(member) ?? 0), resume ? { resume } : {});
      } catch (error) {
        if (!(error instanceof member.release.Failure)) throw error;
        if (error.code !== 'row-fenced' && error.code !== 'row-moved') throw error;
        resume = Reflect.get(error, 'attempt') ?? Reflect.get(error, 'attempts') ?? resume;
        this.knownSteps.set(member, this.step);
      }
  }
}
