/** The problems that `status` lists about whole machines, and whether a machine may be stopped. */

import { Failure } from '#common';
import { advice } from '../advice/advice.ts';
import type { RingProgress } from '../call-types.ts';
import type { CloudStatus, RingDeviceStatus } from './cloud-status.ts';
import type { DeviceProblem } from './device-problems.ts';
import type { MachinesSummary } from './machine-status.ts';
import type { ClusterMachineStatus } from './machine-types.ts';

export interface MachineProblemContext {
  readonly devices: readonly RingDeviceStatus[];
  /** The remedy while a loss must be accepted or undone, which replaces every other remedy. */
  readonly recovery: string | undefined;
  /** Codes of which objects may have too few fragments in service. */
  readonly erasureCodes: readonly string[];
}

export function machineProblems(
  { machines, redundancy }: MachinesSummary,
  { devices, recovery, erasureCodes }: MachineProblemContext,
): DeviceProblem[] {
  const about = (text: string, names: readonly string[], machine?: string): DeviceProblem => ({
    text,
    kind: machine === undefined ? 'quorum' : 'node',
    subject: machine,
    isTolerated: false,
    devices: names,
  });
  const { partitions, unavailable, repair } = redundancy;
  // A pass that has ended with a device still behind is repeated.
  const percent = Math.min(99, Math.floor((100 * (repair?.done ?? 0)) / partitions));
  const problems = machines.flatMap((machine) => {
    // The compute service reports its own hosts.
    if (machine.kind === 'compute' || machine.state === 'up' || machines.length === 1) return [];
    if (machine.state === 'down')
      return about(downProblem(machine, recovery === undefined), machine.devices, machine.name);
    // A refill, a full device and a loss have lines of their own, which say what blocks repair.
    const isBehind = ({ node, condition }: RingDeviceStatus) =>
      node === machine.name && condition === 'catching-up';
    if (recovery !== undefined || !devices.some(isBehind)) return [];
    const text = `machine ${machine.name} is catching up on writes that it may have missed: ${percent} %. Remedy: wait before stopping another machine`;
    return about(text, machine.devices, machine.name);
  });
  const unusable = devices.flatMap(({ name, condition }) => (condition === 'ok' ? [] : name));
  if (unavailable > 0)
    problems.push(
      about(
        `${unavailable} of ${partitions} partitions have no quorum, so requests for them fail. Remedy: ${recovery ?? 'wait for the refill'}`,
        unusable,
      ),
    );
  else if (recovery !== undefined && erasureCodes.length > 0)
    problems.push(
      about(
        `objects with the erasure code ${erasureCodes.join(' or ')} may have too few fragments in service. Remedy: ${recovery}`,
        unusable,
      ),
    );
  return problems;
}

function downProblem(
  { name: machine, since, kind, devices, maintenance }: ClusterMachineStatus,
  isRemovable: boolean,
): string {
  if (maintenance !== undefined)
    return `machine ${machine} is down for maintenance. Remedy: start it, and ${advice('end-maintenance', { machine })}`;
  const removals = devices.map((device) => `--remove ${device}`).join(' ');
  const ofMember = isRemovable
    ? advice('member-down', { machine })
    : advice('start-member', { machine });
  const ofNode = isRemovable
    ? advice('storage-node-down', { machine, removals })
    : 'check its power and network, and that its storage process runs';
  return `machine ${machine} is down${since === null ? '' : ` since ${since}`}. Remedy: ${kind === 'member' ? ofMember : ofNode}`;
}

interface RemovalState extends Pick<RingProgress, 'state'> {
  readonly hasMembers: boolean;
  /** A member whose devices have all been removed. */
  readonly diskless?: string | undefined;
}

/** The replicas of removed devices, until a ring change has rebuilt them. */
export function removalProblems(
  { removed, partitions }: { readonly removed: readonly string[]; readonly partitions: number },
  { state, hasMembers, diskless }: RemovalState,
): string[] {
  if (partitions === 0) return [];
  const what = `${partitions} partitions lack the replicas of the removed devices ${removed.join(', ')}`;
  if (state === 'running') return [`${what}. Remedy: wait for the ring change that rebuilds them`];
  if (state === 'paused') return [`${what}. Remedy: ${advice('resume-ring-change', {})}`];
  const remedy =
    hasMembers && diskless === undefined
      ? `add a machine: ${advice('add-member', {})}`
      : advice('add-disk', { there: hasMembers ? ` on ${diskless}` : '' });
  return [`${what}, which wait for a replacement. Remedy: ${remedy}`];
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
