/** Runs printed commands on simulated machines. */
import type { Shell } from '../printed-advice.ts';
import type { TestMachine } from './test-machine.ts';
import type { TestMachines } from './test-machines.ts';

/** A command runs on the machine that the advice names, or else where the advice was printed. */
export const shellOf =
  (machines: TestMachines, printedOn: TestMachine): Shell =>
  (args, name) =>
    (name === undefined ? printedOn : machines.get(name)).pileus(args);
