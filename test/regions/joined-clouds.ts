/** Clouds of one test machine each, 100 ms apart, and their joining. */
import type { JoinedRegionStatus } from '#replicator/regions/region-status';
import { lightCloud } from '../support/light-clouds.ts';
import type { TestMachine } from '../support/machines/test-machine.ts';

/** Returns the output of `up`. */
export function startCloud(machine: TestMachine, only: 'all' | 'storage'): Promise<string> {
  machine.writeSettings(lightCloud);
  return machine.pileus(['up', '--host', machine.address, '--only', only]);
}

export async function joinCloud(
  inviter: TestMachine,
  newcomer: TestMachine,
  names: readonly [inviter: string, newcomer: string],
): Promise<string> {
  const { token } = JSON.parse(
    await inviter.pileus(['region', 'invite', '--name', names[0], '--json']),
  );
  await newcomer.pileus(['region', 'join', token, '--name', names[1]]);
  return token;
}

export async function regionsAt(machine: TestMachine): Promise<Record<string, JoinedRegionStatus>> {
  const { joinedRegions = [] } = await machine.status();
  return Object.fromEntries(joinedRegions.map((line) => [line.name, line]));
}

/** Runs a script on the machine, as its administrator. */
export const asAdmin = async (machine: TestMachine, script: string): Promise<string> =>
  (await machine.sh(`. ${machine.data}/openrc\n${script}`)).trim();
