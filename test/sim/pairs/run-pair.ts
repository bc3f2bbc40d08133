/**
 * Checks that two concurrent requests give a result that they would also give one after the other.
 *
 *  1. Both orders run on fresh resources. Each gives two responses and a final state.
 *  2. Where OpenStack refuses one request during the other's work, that result is valid too.
 *  3. Each request is stopped once on fresh resources, while the other runs.
 */
import { isDeepStrictEqual } from 'node:util';
import type { Random } from '#common';
import type { PairCloud } from './cloud.ts';
import type { Point } from './interleaver.ts';
import type { PairRequest } from './requests.ts';
import { Scene } from './scene.ts';

type Side = 'one' | 'other';
export type Pair = Readonly<Record<Side, PairRequest>>;

/** Chooses where a request stops, among the points that it passes when it runs alone. */
export type Stop = (points: readonly Point[]) => {
  readonly at: number;
  /** Whether it also stays there during the work that the other request starts. */
  readonly settles: boolean;
};

/** The point of a statement comes after it, and that of a transaction before it. */
const before = (points: readonly Point[], at: number) => ({
  at: Math.max(0, points[at] === 'write' ? at - 1 : at),
  settles: true,
});
const isWrite = (point: Point) => point === 'write' || point === 'transaction';

export const stops = {
  firstWrite: (points) => before(points, points.findIndex(isWrite)),
  lastWrite: (points) => before(points, points.findLastIndex(isWrite)),
  gateway: (points) => before(points, points.lastIndexOf('gateway')),
} as const satisfies Record<string, Stop>;

export const randomStop =
  (random: Random): Stop =>
  (points) => ({ at: random.below(points.length), settles: random.below(2) === 0 });

export interface PairRun {
  readonly cloud: PairCloud;
  readonly shared: ReadonlyMap<string, string>;
  readonly stop: Stop;
}

interface Result {
  readonly answers: Partial<Record<Side, string>>;
  readonly state: object;
}

const orders = [
  ['one', 'other'],
  ['other', 'one'],
] as const;

/** Returns a description of each invalid result. */
export async function runPair(run: PairRun, pair: Pair): Promise<string[]> {
  const { cloud, stop } = run;
  const valid: Result[] = [];
  const traces = new Map<Side, Point[]>();
  for (const [first, second] of orders) {
    const { send, result } = await stage(run, pair);
    traces.set(first, await cloud.interleaver.trace(() => send(first)));
    const refusals = (pair[first].causes ?? []).flatMap(
      (state) => pair[second].during?.[state] ?? [],
    );
    if (refusals.length > 0) {
      const { answers, state } = await result();
      for (const status of refusals)
        valid.push({ answers: { ...answers, [second]: String(status) }, state });
    }
    await send(second);
    valid.push(await result());
  }
  const problems: string[] = [];
  for (const [first, second] of pair.one === pair.other ? orders.slice(0, 1) : orders) {
    const { send, result } = await stage(run, pair);
    const { at, settles } = stop(traces.get(first) ?? []);
    await cloud.interleaver.interleave(
      at,
      () => send(first),
      () => send(second, settles),
    );
    await cloud.settled();
    const found = await result();
    if (!valid.some((one) => isDeepStrictEqual(one, found)))
      problems.push(
        [`With ${first} stopped at point ${at}:`, found, 'Valid results:', ...valid]
          .map((line) => (typeof line === 'string' ? line : JSON.stringify(line)))
          .join('\n'),
      );
  }
  return problems;
}

async function stage({ cloud, shared }: PairRun, pair: Pair) {
  const scene = new Scene(cloud, shared);
  const both = [pair.one, pair.other];
  const setup = both.flatMap((request) => (request.before === undefined ? [] : [request.before]));
  await scene.prepare([...both.map(({ spec }) => spec), ...setup]);
  for (const spec of setup) await scene.require(spec, 'admin');
  const answers: Result['answers'] = {};
  return {
    send: async (side: Side, settles = true) => {
      const { spec, role, creates } = pair[side];
      const answer = await scene.send(spec, role);
      answers[side] = [answer.status, answer.body?.volumeAttachment?.device ?? []].flat().join(' ');
      if (creates !== undefined && answer.status < 400) scene.remember(side, creates, answer);
      if (settles) await cloud.settled();
    },
    result: async (): Promise<Result> => ({ answers: { ...answers }, state: await scene.state() }),
  };
}
