/**
 * Measures each row on its stores.
 *
 * 1. The stores take turns in every round, in reverse order in every other one.
 * 2. In its turn a store is prepared, gets the clients' connections, and becomes idle.
 * 3. It is charged from the first request until it is idle again. Then the effect is verified.
 * 4. The first round is not counted, and the result is the median of the others.
 */
import { inParallel, isFailure, messageOf } from '#common';
import { inTurn, type Reporting } from '../cluster/cluster-bench.ts';
import { median } from '../compare.ts';
import { costOf, untilIdle } from '../processes.ts';
import type { Planned } from './features.ts';
import { type Cell, type FeatureRow, renderProgress } from './report.ts';
import type { FeatureOptions } from './stages.ts';
import { Stages } from './stages.ts';
import type { Trial } from './trial.ts';

/** Yields each row when it has been measured. */
export async function* benchFeatures(
  plan: readonly Planned[],
  options: FeatureOptions,
  reporting: Reporting,
): AsyncGenerator<FeatureRow> {
  await using running = new AsyncDisposableStack();
  const stages = new Stages(options, reporting, running);
  for (const [at, planned] of plan.entries()) {
    const trials = await stages.of(planned.feature.stage ?? 's3');
    const row = await measureRow(planned, trials, { ...reporting, rounds: options.rounds });
    reporting.log(`${at + 1}/${plan.length} ${renderProgress(row)}`);
    yield row;
  }
}

async function measureRow(
  planned: Planned,
  trials: readonly Trial[],
  { rounds, signal, log }: Reporting & { readonly rounds: number },
): Promise<FeatureRow> {
  const sides = trials.map((trial) => ({
    trial,
    costs: [] as number[],
    end: undefined as Cell | undefined,
  }));
  for (let round = 0; round <= rounds; round++)
    for (const side of inTurn(sides, round).filter(({ end }) => end === undefined))
      try {
        const cost = await measureRound(planned, side.trial);
        if (round > 0) side.costs.push(cost);
      } catch (error) {
        signal.throwIfAborted();
        side.end = isFailure(error, 'missing') ? 'lacks' : 'failed';
        log(`${planned.name}, ${side.trial.store.name}: ${messageOf(error)}`);
      }
  const cells = sides.map(({ trial, costs, end }) => [
    trial.store.name,
    end ?? { cpu_ms: median(costs) ?? 0, rounds_cpu_ms: costs },
  ]);
  return { name: planned.name, clients: planned.clients, stores: Object.fromEntries(cells) };
}

async function measureRound({ feature, value, clients }: Planned, trial: Trial): Promise<number> {
  const {
    jobs,
    units = jobs.length,
    origin,
    ownMs,
    verify,
  } = await feature.prepare(trial, value, clients);
  // The preparation may start a process, as it does for qemu-nbd.
  const pids = trial.store.pids();
  if (origin !== undefined) await trial.client.connect(origin, clients);
  await untilIdle(pids);
  const ms = await costOf(pids, () => inParallel(jobs, clients, (job) => job()));
  await verify?.();
  return (ms + (ownMs?.() ?? 0)) / units;
}
