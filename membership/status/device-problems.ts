/** The problems that `status` lists about single devices, each with its remedy. Pure. */
import { printable } from '#common';
import type { Drive } from '#wire';
import type { RingDeviceStatus } from './cloud-status.ts';
import type { ClusterMachineStatus } from './machine-types.ts';

export interface DeviceProblem {
  readonly text: string;
  /** While every partition has a quorum, even a single machine's `/health` answers 200. */
  readonly isTolerated: boolean;
}

export interface DeviceProblemContext {
  readonly machines: readonly Pick<ClusterMachineStatus, 'name' | 'kind' | 'state'>[];
  readonly replicas: number;
  /** Devices whose refill waits for `pileus disk accept-loss`. */
  readonly lostDevices: readonly string[];
  /** Devices for which requests no longer wait. */
  readonly suspended: ReadonlySet<string>;
}

interface Setting extends DeviceProblemContext {
  /** The phrase that names the machine for a command; empty on a single machine. */
  readonly there: string;
  readonly replace: string;
  readonly isAnyDown: boolean;
}

/** A machine that is down is one problem, not one for each of its devices. */
export function deviceProblems(
  devices: readonly RingDeviceStatus[],
  around: DeviceProblemContext,
): DeviceProblem[] {
  const machines = new Map(around.machines.map((machine) => [machine.name, machine]));
  const isCluster = new Set(devices.map(({ node }) => node)).size > 1;
  const isAnyDown = devices.some(({ state }) => state === 'failed');
  return devices.flatMap((device) => {
    const { name, node } = device;
    const machine = machines.get(node);
    if (machine?.state === 'down') return [];
    const there = isCluster ? ` on ${node}` : '';
    const replace =
      machine?.kind === 'storage'
        ? `stop ${node}, mount an empty disk on its devices/${name}, and start it`
        : `mount an empty disk and run \`pileus disk replace ${name} MOUNT_POINT\`${there}`;
    const title = `${isCluster ? `on ${node}, ` : ''}device ${name}`;
    return problemsOf(device, { ...around, there, replace, isAnyDown }).map(
      ({ text, isTolerated }) => ({
        text: printable(`${title} ${text}`),
        isTolerated,
      }),
    );
  });
}

/** Identifies the disk within its machine. `/health` shows it only to trusted callers. */
export function locationOf({
  disk,
  lastDisk,
}: Pick<RingDeviceStatus, 'disk' | 'lastDisk'>): string {
  const { blockDevice, mountPoint, drives = [] } = disk ?? lastDisk ?? {};
  const details = [
    ...(blockDevice === undefined ? [] : [blockDevice]),
    ...drives.flatMap(({ serial }) => (serial === undefined ? [] : `serial ${serial}`)),
    ...(mountPoint === undefined ? [] : [`mounted on ${mountPoint}`]),
  ];
  return details.length === 0 ? '' : ` (${details.join(', ')})`;
}

function problemsOf(device: RingDeviceStatus, setting: Setting): DeviceProblem[] {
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

function stateProblems(device: RingDeviceStatus, setting: Setting): DeviceProblem[] {
  const { name, condition, state } = device;
  const { there } = setting;
  const location = locationOf(device);
  const reported = device.error ?? device.notice;
  // The device's own remedy does not take the cluster into account.
  const why = reported === undefined ? '' : `: ${reported.replace(/\.( Remedy: .*)?$/s, '')}`;
  const restart = restartOf(device, setting);
  switch (condition) {
    case 'offline':
      return [severe('does not respond', 'check the load and the kernel log of that machine')];
    case 'stopped':
      return [tolerated(`was stopped${location}`, `${restart}, or ${setting.replace}`)];
    case 'opening':
    case 'rebuilding-index':
      return [tolerated(`is not in service yet${why}`, 'wait, and keep the other devices running')];
    case 'slow':
    case 'hung':
    case 'failing':
      return [diskProblem(device, setting), ...(state === 'full' ? [fullProblem] : [])];
    case 'full':
      return [fullProblem];
    case 'read-only':
    case 'failed':
    case 'closed':
      return [
        severe(
          `is ${state}${why}${location}`,
          device.outdated === true
            ? `leave it unchanged until all other devices are healthy, then empty its folder and run \`pileus disk replace ${name}\`${there}`
            : `read the kernel log with \`dmesg\`${there}. If the disk works, mount it again and ${restart}. Otherwise ${setting.replace}`,
        ),
      ];
    default:
      return [];
  }
}

function diskProblem(device: RingDeviceStatus, setting: Setting): DeviceProblem {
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
  { done, partitions }: NonNullable<RingDeviceStatus['refilled']>,
  { lostDevices, isAnyDown }: Setting,
): DeviceProblem {
  const what = 'was replaced by an empty disk and is being refilled';
  if (lostDevices.includes(name))
    return severe(
      `${what}, but too few replicas are left to finish`,
      `see what may be lost with \`${acceptLossCommand(lostDevices)}\``,
    );
  // A pass that has ended with the device still refilling is repeated.
  const percent = Math.min(99, Math.floor((100 * done) / partitions));
  const remedy = isAnyDown
    ? 'bring back or replace the devices that are down, which the refill may need'
    : 'wait, and keep the other devices running';
  return severe(`${what}: ${percent} %`, remedy);
}

export const acceptLossCommand = (devices: readonly string[]): string =>
  `pileus disk accept-loss ${devices.join(' ')}`;

/** The only replica must be copied before its disk is removed. */
const replacement = ({ name }: RingDeviceStatus, { replicas, replace }: Setting): string =>
  replicas > 1 ? replace : `add a disk and run \`pileus ring apply --drain ${name} --wait\``;

const restartOf = ({ name, node }: RingDeviceStatus, { machines, there }: Setting): string =>
  machines.some((one) => one.name === node && one.kind === 'storage')
    ? `restart ${node}`
    : `run \`pileus disk start ${name}\`${there}`;

const failsSmart = ({ smart }: Drive): boolean => smart?.passed === false;

function severe(what: string, remedy: string): DeviceProblem {
  return { text: `${what}. Remedy: ${remedy}`, isTolerated: false };
}

function tolerated(what: string, remedy: string): DeviceProblem {
  return { ...severe(what, remedy), isTolerated: true };
}

const fullProblem = severe('is full', 'delete data, or add a disk: docs/operator/disks.md');
