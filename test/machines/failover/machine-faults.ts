/** Faults of a whole machine. Each returns a function that ends it. */
import type { TestMachine } from '../../support/machines/test-machine.ts';
import type { TestMachines } from '../../support/machines/test-machines.ts';

export type MachineFault = (
  victim: TestMachine,
  machines: TestMachines,
) => Promise<() => Promise<unknown>>;

const cut =
  (direction: Parameters<TestMachine['cut']>[0]): MachineFault =>
  async (victim) => {
    await victim.cut(direction);
    return () => victim.heal();
  };

export const otherThan = (victim: TestMachine, machines: TestMachines): TestMachine =>
  machines.get(victim.name === 'm2' ? 'm3' : 'm2');

export const machineFaults: Readonly<Record<string, MachineFault>> = {
  'power off': async (victim) => {
    await victim.powerOff();
    return () => victim.boot();
  },
  frozen: async (victim) => {
    victim.freeze();
    return async () => victim.thaw();
  },
  'cut off': cut('both'),
  killed: async (victim) => {
    await victim.kill();
    return () => victim.boot();
  },
  'cannot receive': cut('inbound'),
  'cannot send': cut('outbound'),
  destroyed: async (victim, machines) => {
    await victim.powerOff();
    victim.wipe();
    return async () => {
      const survivor = otherThan(victim, machines);
      await survivor.pileus(['node', 'remove', victim.name, '--keep-secrets']);
      await victim.powerOn();
      await machines.join(victim, await survivor.pileus(['invite']));
    };
  },
};
