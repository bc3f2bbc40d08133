/**
 * One fault after the other from a seed, each kind in its turn. The next strikes when every device is well again; when it takes away what a device has, or a
 * copy of something, all copies have been compared before.
 */

import { loadavg } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { messageOf, type Random } from '#common';
import { until } from '#common/testing/until';
import type { CloudStatus } from '#membership/status/cloud-status';
import { faults, losing } from './faults.ts';
import type { Figures } from './figures.ts';
import type { KeptObjects } from './kept-objects.ts';
import type { StormMachines } from './storm-machines.ts';

export interface StormOptions {
  readonly machines: StormMachines;
  readonly figures: Figures;
  readonly kept: KeptObjects;
  readonly random: Random;
  /** Of `faults`. */
  readonly kinds: readonly string[];
  /** From the beginning of one fault to that of the next. */
  readonly everyMs: number;
  readonly forMs: number;
  /** Something was lost or wrong: what follows would only hide how. */
  readonly isOver: () => boolean;
  readonly say: (line: string) => void;
}

/** On an idle host everything is well within seconds; how long it took is said of each fault. */
const wholeMsMax = 600_000;

export async function storm(options: StormOptions): Promise<void> {
  const { machines, figures, kept, random, everyMs, say } = options;
  const endMs = performance.now() + options.forMs;
  for (const kind of kindsInTurn(options.kinds, random)) {
    const beganMs = performance.now();
    if (beganMs > endMs || options.isOver()) break;
    const machine = machines.storage[random.below(machines.storage.length)];
    if (machine === undefined) throw new Error('no machines');
    if (losing.has(kind) || kind.startsWith('byte')) await untilWhole(machines);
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

function* kindsInTurn(wanted: readonly string[], random: Random): Generator<string> {
  const unknown = wanted.find((kind) => faults[kind] === undefined);
  if (unknown !== undefined) throw new Error(`no fault "${unknown}" among: ${Object.keys(faults)}`);
  for (;;) {
    const kinds = wanted.map((kind) => ({ kind, at: random.unit() }));
    for (const { kind } of kinds.sort((a, b) => a.at - b.at)) yield kind;
  }
}

/** Every device is well, nothing bad waits for a good copy, and all copies were compared since. */
export function untilWhole(machines: StormMachines): Promise<void> {
  const beganMs = performance.now();
  return untilHealthy(machines, ({ copies }) => {
    const { comparedSecondsAgo = Number.POSITIVE_INFINITY } = copies;
    const isSince = 1000 * comparedSecondsAgo < performance.now() - beganMs;
    return isSince ? [] : [`compared ${comparedSecondsAgo} s ago`];
  });
}

async function untilHealthy(
  machines: StormMachines,
  whatLacks: (status: CloudStatus) => readonly string[],
): Promise<void> {
  const problems = async () => {
    machines.checkRunning();
    try {
      const status = await machines.status();
      const bad = status.devices.filter(({ quarantined }) => quarantined > 0);
      const badOnes = bad.map(({ name }) => `${name} has bad records`);
      return [...status.problems, ...badOnes, ...whatLacks(status)];
    } catch (error) {
      return [messageOf(error)];
    }
  };
  await until(problems, ({ length }) => length === 0, { timeoutMs: wholeMsMax });
}
