/** The problems that `status` lists about single devices, each with its remedy. Pure. */

import { printable } from '#common';
import type { Drive } from '#wire';
import { advice } from '../advice/advice.ts';
import type { RingDeviceStatus } from './cloud-status.ts';
import type { ClusterMachineStatus } from './machine-types.ts';
import type { Problem } from './problem-kinds.ts';

export interface DeviceProblem extends Problem {
  /** While every partition has a quorum, even a single machine's `/health` answers 200. */
  readonly isTolerated: boolean;
  /** The devices that the problem concerns. */
  readonly devices?: readonly string[];
}

export interface DeviceProblemContext {
  readonly machines: readonly Pick<
    ClusterMachineStatus,
    'name' | 'kind' | 'state' | 'brokenLinks'
  >[];
  readonly replicas: number;
  /** Devices whose refill has too few replicas to copy from. */
  readonly blockedRefills: readonly string[];
  /** The remedy while a loss must be accepted or undone, which replaces every other remedy. */
  readonly recovery: string | undefined;
  /** The devices that are expected back suffice, so no loss needs to be accepted. */
  readonly isRecoveryLossless: boolean;
  readonly isRepairEnabled: boolean;
  /** Devices for which requests no longer wait. */
  readonly suspended: ReadonlySet<string>;
}

interface Setting extends DeviceProblemContext {
  /** The phrase that names the machine for a command; empty on a single machine. */
  readonly there: string;
  readonly replace: string;
}

type Finding = Pick<DeviceProblem, 'text' | 'isTolerated'>;

type Located = Pick<RingDeviceStatus, 'node'>;

interface Place extends Pick<Setting, 'there'> {
  readonly machines: readonly Pick<ClusterMachineStatus, 'name' | 'kind'>[];
}

/** A machine that is down is one problem, not one for each of its devices. */
export function deviceProblems(
  devices: readonly RingDeviceStatus[],
  around: DeviceProblemContext,
): DeviceProblem[] {
  const machines = new Map(around.machines.map((machine) => [machine.name, machine]));
  const isCluster = new Set(devices.map(({ node }) => node)).size > 1;
  return devices.flatMap((device) => {
    const { name, node } = device;
    const machine = machines.get(node);
    if (machine?.state === 'down') return [];
    if (device.offline === true && machine?.brokenLinks !== undefined) return [];
    const there = isCluster ? ` on ${node}` : '';
    const replace =
      machine?.kind === 'storage'
        ? `stop ${node}, mount an empty disk on its devices/${name}, and start it`
        : advice('replace-disk', { device: name, there });
    const title = `${isCluster ? `on ${node}, ` : ''}device ${name}`;
    return problemsOf(device, { ...around, there, replace }).map(({ text, isTolerated }) => ({
      text: printable(`${title} ${text}`),
      kind: 'device',
      subject: name,
      isTolerated,
      devices: [name],
    }));
  });
}

/** Identifies the disk within its machine. */
function locationOf({ disk, lastDisk }: Pick<RingDeviceStatus, 'disk' | 'lastDisk'>): string {
  const { blockDevice, mountPoint, drives = [] } = disk ?? lastDisk ?? {};
  const details = [
    ...(blockDevice === undefined ? [] : [blockDevice]),
    ...drives.flatMap(({ serial }) => (serial === undefined ? [] : `serial ${serial}`)),
    ...(mountPoint === undefined ? [] : [`mounted on ${mountPoint}`]),
  ];
  return details.length === 0 ? '' : ` (${details.join(', ')})`;
}

function problemsOf(device: RingDeviceStatus, setting: Setting): Finding[] {
  const { name, refilled, quarantined, disk } = device;
  const problems = stateProblems(device, setting);
  if (problems.length === 0 && setting.suspended.has(name))
    problems.push(
      severe(
        `keeps failing, so requests no longer wait for it${locationOf(device)}`,
        `read the kernel log with \`dmesg\`${setting.there}; if the disk is at fault, ${replacement(device, setting)}`,
      ),
    );
  if (refilled !== undefined) problems.push(refillProblem(name, refilled, setting));
  // In a cluster, the line about the device's machine reports this.
  if (device.condition === 'catching-up' && setting.machines.length === 1)
    problems.push(tolerated('is catching up', 'wait before stopping or replacing another disk'));
  if (quarantined > 0)
    problems.push(
      severe(
        `holds ${quarantined} corrupt records awaiting repair`,
        `wait; if the number keeps growing, ${replacement(device, setting)}`,
      ),
    );
  if (disk?.drives.some(failsSmart))
    problems.push(
      tolerated(
        `fails its SMART self-assessment${locationOf(device)}`,
        replacement(device, setting),
      ),
    );
  return problems;
}

function stateProblems(device: RingDeviceStatus, setting: Setting): Finding[] {
  const { name, condition, state } = device;
  const { there } = setting;
  const location = locationOf(device);
  const reported = device.error ?? device.notice;
  // The device's own remedy does not take the cluster into account.
  const why = reported === undefined ? '' : `: ${reported.replace(/\.( Remedy: .*)?$/s, '')}`;
  const restart = restartOf(device, setting);
  const lastResort = lastResortOf(device, setting);
  switch (condition) {
    case 'offline':
      return [severe('does not respond', 'check the load and the kernel log of that machine')];
    case 'stopped':
      return [tolerated(`was stopped${location}`, `${restart}${lastResort}`)];
    case 'opening':
    case 'rebuilding-index':
      return [tolerated(`is not in service yet${why}`, 'wait, and keep the other devices running')];
    case 'slow':
    case 'hung':
    case 'failing':
      return [
        diskProblem(device, setting),
        ...(state === 'full' ? [fullProblem(device, setting)] : []),
      ];
    case 'full':
      return [fullProblem(device, setting)];
    case 'read-only':
    case 'failed':
    case 'closed':
      return [
        severe(
          `is ${state}${why}${location}`,
          device.outdated === true
            ? advice('replace-outdated-disk', { device: name, there })
            : `read the kernel log with \`dmesg\`${there}. If the disk works, check its file system, mount it again and ${restart}${lastResort}`,
        ),
      ];
    default:
      return [];
  }
}

/**
 * The sentence that follows the remedies that keep the device's data. The sentence may be empty.
 */
function lastResortOf(device: RingDeviceStatus, setting: Setting): string {
  const { recovery, isRecoveryLossless } = setting;
  // A read-only device still serves its data, so it is never given up as lost.
  if (device.state === 'read-only')
    return recovery === undefined ? `. If it stays read-only, ${replacement(device, setting)}` : '';
  if (isRecoveryLossless) return '';
  const remedy = recovery === undefined ? setting.replace : advice('recover', {});
  return `. If the disk is lost for good, ${remedy}`;
}

function diskProblem(device: RingDeviceStatus, setting: Setting): Finding {
  const { condition, disk } = device;
  const service = disk?.isSetAside ? 'is set aside' : 'stays in service because quorums need it';
  const cause = condition === 'slow' ? 'its other load and its cable' : 'its cable';
  return tolerated(
    `has a ${condition} disk${locationOf(device)}, and ${service}`,
    `read the kernel log with \`dmesg\`, and check ${cause}; it returns to normal service when it recovers. If it does not, ${replacement(device, setting)}`,
  );
}

function refillProblem(
  name: string,
  { done, partitions, rolledBack }: NonNullable<RingDeviceStatus['refilled']>,
  { blockedRefills, recovery, isRepairEnabled }: Setting,
): Finding {
  const what =
    rolledBack === true
      ? 'went back to an earlier state, as after the restore of a snapshot, and is being refilled'
      : 'was replaced by an empty disk and is being refilled';
  if (recovery !== undefined && blockedRefills.includes(name))
    return severe(`${what}, but too few replicas are left to finish`, recovery);
  if (!isRepairEnabled)
    return severe(`${what}, but repair is off`, 'set replicator.enabled and restart the cloud');
  // A pass that has ended with the device still refilling is repeated.
  const percent = Math.min(99, Math.floor((100 * done) / partitions));
  return severe(`${what}: ${percent} %`, 'wait, and keep the other devices running');
}

/**
 * The only replica must be copied before its disk is removed, and so must the last remaining
 * replica.
 */
function replacement({ name }: RingDeviceStatus, { replicas, replace, recovery }: Setting): string {
  if (recovery !== undefined) return 'keep it until the other problems are corrected';
  return replicas > 1 ? replace : advice('drain-disk', { device: name });
}

const isOnStorageNode = ({ node }: Located, { machines }: Place): boolean =>
  machines.some((one) => one.name === node && one.kind === 'storage');

const restartOf = (device: RingDeviceStatus, setting: Setting): string =>
  isOnStorageNode(device, setting)
    ? `restart ${device.node}`
    : advice('start-disk', { device: device.name, there: setting.there });

const failsSmart = ({ smart }: Drive): boolean => smart?.passed === false;

function severe(what: string, remedy: string): Finding {
  return { text: `${what}. Remedy: ${remedy}`, isTolerated: false };
}

function tolerated(what: string, remedy: string): Finding {
  return { ...severe(what, remedy), isTolerated: true };
}

function fullProblem(device: RingDeviceStatus, setting: Setting): Finding {
  return severe('is full', `delete data, or ${addDiskRemedy(device, setting)}`);
}

export function addDiskRemedy(device: Located, place: Place): string {
  return isOnStorageNode(device, place)
    ? 'add a storage node: docs/operator/separate-roles.md'
    : advice('add-disk', { there: place.there });
}
