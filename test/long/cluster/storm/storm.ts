/**
 * Injects each kind of fault in turn, from a seed. The next fault waits until all devices are
 * healthy, and one that destroys replicas also waits for a complete repair round.
 */

import { loadavg } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { messageOf, type Random } from '#common';
import { until } from '#common/testing/until';
import type { CloudStatus } from '#membership/status/cloud-status';
import type { Figures } from '../../../cluster/storm/figures.ts';
import type { WriteOnceObjects } from '../../../cluster/storm/write-once-objects.ts';
import { dataLosingFaults, faults } from './faults.ts';
import type { StormMachines } from './storm-machines.ts';

export interface StormOptions {
  readonly machines: StormMachines;
  readonly figures: Figures;
  readonly kept: WriteOnceObjects;
  readonly random: Random;
  /** Keys of `faults`. */
  readonly kinds: readonly string[];
  readonly everyMs: number;
  readonly forMs: number;
  /** True after a violation. Further faults would only hide its cause. */
  readonly isOver: () => boolean;
  readonly say: (line: string) => void;
}

/** Recovery takes seconds on an idle host. The report shows the time for each fault. */
const wholeMsMax = 600_000;

export async function storm(options: StormOptions): Promise<void> {
  const { machines, figures, kept, random, everyMs, say } = options;
  const endMs = performance.now() + options.forMs;
  for (const kind of kindsInTurn(options.kinds, random)) {
    const beganMs = performance.now();
    if (beganMs > endMs || options.isOver()) break;
    const machine = machines.storage[random.below(machines.storage.length)];
    if (machine === undefined) throw new Error('no machines');
    if (dataLosingFaults.has(kind) || kind.startsWith('byte')) await untilRepaired(machines);
    figures.fault = kind;
    const fault = await faults[kind]?.({ machines, machine, random, kept });
    await sleep(Math.max(0, everyMs / 2 - (performance.now() - beganMs)));
    await fault?.end();
    const endedMs = performance.now();
    await untilHealthy(machines, () => []);
    const seconds = (performance.now() - endedMs) / 1000;
    figures.addMended(kind, seconds);
    const load = loadavg()[0]?.toFixed(1);
    say(`${kind}, ${fault?.where}: all well after ${seconds.toFixed(1)} s; load ${load}`);
    figures.fault = 'none';
    await sleep(Math.max(0, everyMs - (performance.now() - beganMs)));
  }
}

function* kindsInTurn(selected: readonly string[], random: Random): Generator<string> {
  const unknown = selected.find((kind) => faults[kind] === undefined);
  if (unknown !== undefined) throw new Error(`no fault "${unknown}" among: ${Object.keys(faults)}`);
  for (;;) {
    const kinds = selected.map((kind) => ({ kind, at: random.unit() }));
    for (const { kind } of kinds.sort((a, b) => a.at - b.at)) yield kind;
  }
}

/** Waits for healthy devices, no unrepaired corruption, and a complete repair round. */
export function untilRepaired(machines: StormMachines): Promise<void> {
  const beganMs = performance.now();
  return untilHealthy(machines, ({ copies }) => {
    const { comparedSecondsAgo = Number.POSITIVE_INFINITY } = copies;
    const isSince = 1000 * comparedSecondsAgo < performance.now() - beganMs;
    return isSince ? [] : [`compared ${comparedSecondsAgo} s ago`];
  });
}

async function untilHealthy(
  machines: StormMachines,
  findObstacles: (status: CloudStatus) => readonly string[],
): Promise<void> {
  const problems = async () => {
    machines.checkRunning();
    try {
      const status = await machines.status();
      const bad = status.devices.filter(({ quarantined }) => quarantined > 0);
      const badOnes = bad.map(({ name }) => `${name} has bad records`);
      return [...status.problems, ...badOnes, ...findObstacles(status)];
    } catch (error) {
      return [messageOf(error)];
    }
  };
  await until(problems, ({ length }) => length === 0, { timeoutMs: wholeMsMax });
}
