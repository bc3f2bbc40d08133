/** The problems that `status` lists about whole machines, and whether one may be stopped. */
import { Failure } from '#common';
import type { CloudStatus } from './cloud-status.ts';
import { acceptLossCommand } from './device-problems.ts';
import type { MachinesSummary } from './machine-status.ts';
import type { ClusterMachineStatus } from './machine-types.ts';

export function machineProblems(
  { machines, redundancy }: MachinesSummary,
  lostDevices: readonly string[] = [],
): string[] {
  const { partitions, unavailable, repair } = redundancy;
  const percent = Math.floor((100 * (repair?.done ?? 0)) / partitions);
  const problems = machines.flatMap((machine) => {
    // The compute service reports its own hosts.
    if (machine.kind === 'compute' || machine.state === 'up' || machines.length === 1) return [];
    if (machine.state === 'down') return downProblem(machine);
    return `machine ${machine.name} is catching up on writes that it may have missed: ${percent} %. Remedy: wait before stopping another machine`;
  });
  const remedy =
    lostDevices.length > 0
      ? `continue with the surviving data: ${acceptLossCommand(lostDevices)}`
      : 'bring back the machines and devices that are down';
  if (unavailable > 0)
    problems.push(
      `${unavailable} of ${partitions} partitions have no quorum, so requests for them fail. Remedy: ${remedy}`,
    );
  return problems;
}

function downProblem({ name, since, kind, devices, maintenance }: ClusterMachineStatus): string {
  if (maintenance !== undefined)
    return `machine ${name} is down for maintenance. Remedy: start it when the work is done, and run: pileus maintenance end ${name}`;
  const start = kind === 'member' ? 'pileus up' : 'pileus run storage';
  const removal = devices.map((device) => `--remove ${device}`).join(' ');
  const remove = kind === 'member' ? `pileus node remove ${name}` : `pileus ring apply ${removal}`;
  return `machine ${name} is down${since === null ? '' : ` since ${since}`}. Remedy: check its power and network, and that \`${start}\` runs there. If it is lost for good, add a replacement and run: ${remove}`;
}

/** Machines on which the ring depends although there are enough others. */
export function placementProblems({ machines }: MachinesSummary): string[] {
  return machines.flatMap(({ name, ifLost }) =>
    ifLost.consequences
      .filter(({ needsRebalance }) => needsRebalance)
      .map(
        ({ text, remedy }) =>
          `machine ${name} is a single point of failure: ${text}. Remedy: ${remedy}`,
      ),
  );
}

/** Fails `busy` unless the cloud would survive the machine's loss and all others have caught up. */
export function checkMayStop(
  status: Pick<CloudStatus, 'machines' | 'devices'>,
  name: string,
): void {
  const reasons = stopBlockersOf(status, name);
  if (reasons.length > 0)
    throw new Failure('busy', 'node-needed', `${name} is needed: ${reasons.join('; ')}`);
}

export function getMachine(
  { machines }: Pick<CloudStatus, 'machines'>,
  name: string,
): ClusterMachineStatus {
  const machine = machines.find((one) => one.name === name);
  if (machine !== undefined) return machine;
  const message = `There is no node ${name}. List the nodes with pileus node list`;
  throw new Failure('missing', 'no-such-node', message);
}

/** Empty if the machine may stop. Consequences for the `ignored` subjects do not count. */
export function stopBlockersOf(
  status: Pick<CloudStatus, 'machines' | 'devices'>,
  name: string,
  ignored: readonly string[] = [],
): string[] {
  const machine = getMachine(status, name);
  const others = status.machines.filter((one) => one !== machine && one.devices.length > 0);
  const severe = [
    ...machine.ifLost.consequences.flatMap(({ subject, severity, text }) =>
      severity === 'degraded' || ignored.includes(subject) ? [] : text,
    ),
    ...others.flatMap((one) =>
      one.maintenance && one.state !== 'down' ? `${one.name} is in maintenance and may stop` : [],
    ),
  ];
  if (severe.length === 0 && others.every(({ state }) => state !== 'catching-up')) return [];
  return [
    ...severe,
    ...others.flatMap((one) =>
      one.state === 'up' ? [] : `${one.name} is ${one.state.replace('-', ' ')}`,
    ),
    ...status.devices.flatMap((one) =>
      one.state === 'failed' && one.offline !== true ? `${one.name} has failed` : [],
    ),
  ];
}
