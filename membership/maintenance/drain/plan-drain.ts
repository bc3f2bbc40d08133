/**
 * Decides which machine is drained or gets its weights back, and each machine's status. Pure.
 *
 * How to remove a machine depends on the other losses, so `machine-problems.ts` says that.
 */

import { advice } from '../../advice/advice.ts';
import type { Weights } from '../../status/drain-obstacles.ts';
import type { DrainStatus } from '../../status/machine-types.ts';

export interface DrainDevice {
  readonly id: number;
  readonly name: string;
  /** The weight after the running ring change, if there is one. */
  readonly weight: number;
  readonly isUsable: boolean;
}

export interface DrainMachine {
  readonly name: string;
  readonly isDown: boolean;
  /** How long the machine has been down, or up. */
  readonly forMs: number;
  readonly devices: readonly DrainDevice[];
}

export interface DrainInput {
  readonly machines: readonly DrainMachine[];
  /** The former weights of drained devices. */
  readonly saved: Weights;
  readonly outOfService: string | undefined;
  /** `held`: the operator has paused a change, or is undoing a change. */
  readonly ring: 'idle' | 'changing' | 'held';
  /** 0 disables drains. */
  readonly afterMs: number;
  readonly nowMs: number;
  /** Why a ring with these weights would lack space or dispersion. */
  findObstacle(weights: Weights): string | undefined;
}

export interface DrainPlan {
  readonly lines: ReadonlyMap<string, DrainStatus>;
  readonly saved: Weights;
  /** The weights to apply now. */
  readonly weights: Weights;
}

/** A machine that keeps rebooting must not start a ring change each time. */
const stableMs = 60_000;

const inUse = ({ devices }: DrainMachine) => devices.filter(({ weight }) => weight > 0);
const weightsOf = (devices: readonly DrainDevice[], of: (device: DrainDevice) => number): Weights =>
  Object.fromEntries(devices.map((device) => [device.id, of(device)]));

export function planDrain(input: DrainInput): DrainPlan {
  const { machines, ring, afterMs, outOfService } = input;
  const savedOf = ({ id }: DrainDevice) => input.saved[id] ?? 0;
  const drainedOf = ({ devices }: DrainMachine) =>
    devices.filter((one) => savedOf(one) > 0 && (one.weight === 0 || ring !== 'idle'));
  const inService = machines.filter(({ name }) => name !== outOfService);
  const returned = inService
    .filter(({ isDown, forMs }) => !isDown && forMs >= Math.min(stableMs, afterMs))
    .flatMap(drainedOf)
    .filter(({ weight, isUsable }) => weight === 0 && isUsable);
  const restored = weightsOf(returned, savedOf);
  const lines = new Map<string, DrainStatus>();
  let saved = weightsOf(machines.flatMap(drainedOf), savedOf);
  let weights = findHindrance(input) === undefined ? restored : {};
  for (const machine of inService) {
    if (machine.isDown && inUse(machine).length > 0) {
      const drained = { ...restored, ...weightsOf(inUse(machine), () => 0) };
      const line = forecast(input, machine, drained);
      lines.set(machine.name, line);
      if (line.state === 'blocked' || machine.forMs < afterMs) continue;
      saved = { ...saved, ...weightsOf(inUse(machine), ({ weight }) => weight) };
      weights = drained;
    } else if (drainedOf(machine).length > 0) lines.set(machine.name, progressOf(input, machine));
  }
  return { lines, saved, weights };
}

/** A ring change needs every device that keeps its weight. */
function findHindrance(input: DrainInput, except?: DrainMachine): string | undefined {
  if (input.ring === 'held')
    return 'a ring change is paused or being undone. See `pileus ring status`';
  const others = input.machines.filter((one) => one !== except && inUse(one).length > 0);
  if (others.some(({ name }) => name === input.outOfService))
    return `${input.outOfService} is in maintenance or being upgraded. Finish that first`;
  const down = others.filter(({ isDown }) => isDown).map(({ name }) => name);
  if (down.length > 0)
    return `other machines are down (${down.join(', ')}). Check their power and the network`;
  const unusable = others.flatMap(inUse).find(({ isUsable }) => !isUsable);
  return unusable && `device ${unusable.name} is not healthy. Repair or remove it`;
}

function forecast(input: DrainInput, machine: DrainMachine, weights: Weights): DrainStatus {
  const { name, forMs } = machine;
  const blocked = (why: string): DrainStatus => ({
    state: 'blocked',
    at: null,
    text: `Machine ${name} will not be drained: ${why}`,
  });
  if (input.afterMs === 0) return blocked('cloud.drainAfterMs is 0');
  const hindrance = findHindrance(input, machine);
  if (hindrance !== undefined) return blocked(hindrance);
  const obstacle = input.findObstacle(weights);
  // A join would wait for the devices that are down.
  if (obstacle !== undefined)
    return blocked(`${obstacle}. Start it, or remove it before you join a replacement`);
  const at = new Date(
    Math.round((input.nowMs + input.afterMs - forMs) / 1000) * 1000,
  ).toISOString();
  const text = `Machine ${name} will be drained at ${at} unless it returns. ${advice('prevent-drain', { machine: name })}`;
  return { state: 'scheduled', at, text };
}

function progressOf(input: DrainInput, machine: DrainMachine): DrainStatus {
  const line = (state: DrainStatus['state'], text: string): DrainStatus => ({
    state,
    at: null,
    text: `Machine ${machine.name} ${text}`,
  });
  if (!machine.isDown) {
    const hindrance = findHindrance(input);
    const wait = hindrance === undefined ? '' : `, but ${hindrance}`;
    return line('restoring', `has returned, and its healthy devices get their weights back${wait}`);
  }
  if (input.ring !== 'idle')
    return line('draining', 'is being drained. `pileus ring status` shows the progress');
  return line(
    'drained',
    'was drained, and gets its weights back when it returns. Garbage collection waits until it returns or is removed',
  );
}
