/** Reads what simulated machines print, and runs printed commands on them. */
import { expect } from 'vitest';
import { until } from '#common/testing/until';
import type { Shell } from '../printed-advice.ts';
import type { TestMachine } from './test-machine.ts';
import type { TestMachines } from './test-machines.ts';

/** A command runs on the machine that the advice names, or else where the advice was printed. */
export const shellOf =
  (machines: TestMachines, printedOn: TestMachine): Shell =>
  (args, name) =>
    (name === undefined ? printedOn : machines.get(name)).pileus(args);

/** What `pileus status` prints, also for a cloud that is not healthy. */
export async function printedStatus(at: TestMachine): Promise<string> {
  return (await at.run([at.program, 'status', '--data', at.data])).stdout;
}

/** What `pileus status` prints, once that contains `text`. */
export async function statusWith(at: TestMachine, text: string): Promise<string> {
  await until(async () => expect(JSON.stringify(await at.status())).toContain(text));
  return until(
    () => printedStatus(at),
    (printed) => printed.includes(text),
  );
}
