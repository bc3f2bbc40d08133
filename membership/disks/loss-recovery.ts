/**
 * The storage side of `pileus recover`. On members, `failover/` adds the controller and its
 * database, and the reconciler plans the last step.
 *
 *  1. The devices are surveyed, and `judgeLoss` decides whether a loss must be accepted.
 *  2. Rolled-back devices that hold the last replica of a partition are trusted as they are.
 *  3. One map gives every partition a quorum (`forced-ring.ts`). Clients are served from here on.
 *  4. An ordinary ring change rebuilds the replicas of the removed devices.
 */

import { Failure, Gate, pollUntil, printable } from '#common';
import type { CodingPolicy } from '#objects';
import type { Replicator } from '#replicator';
import type { Verifier } from '#replicator/verify/index';
import type { Ring } from '#ring';
import type { RecoverReport } from '../call-types.ts';
import { type ClusterMap, viewOf } from '../cluster-map.ts';
import type { Membership } from '../membership.ts';
import { removedDevices } from '../removed-devices.ts';
import { codesInUse, weightedDevices, widthProblems } from '../ring/code-width.ts';
import type { RingChange } from '../ring/ring-change.ts';
import { targetOf } from '../ring/ring-plan.ts';
import type { RingDeviceStatus } from '../status/cloud-status.ts';
import { deviceStatuses } from '../status/device-status.ts';
import {
  type Damage,
  damageOf,
  describeLoss,
  findRemovalRisk,
  isAway,
  judgeLoss,
  namesOf,
  namesOfAway,
  recoveryRemedy,
  withAway,
} from '../status/loss-verdict.ts';
import { withoutAsking } from '../status/survival.ts';
import { forceRing } from './forced-ring.ts';
import { type DeviceSurvey, surveyDevices } from './survey-devices.ts';

export interface SurveyParts {
  readonly membership: Membership;
  readonly replicator: Pick<Replicator, 'status' | 'learnCodes'>;
  readonly policies: readonly CodingPolicy[];
}

export interface RecoveryParts extends SurveyParts {
  readonly change: RingChange;
  readonly verifier: Pick<Verifier, 'forecast' | 'noteAcceptedLoss'>;
  readonly closing: AbortSignal;
}

/** What `recover` reports about the stored data. */
export type StorageOutcome = Required<Pick<RecoverReport, 'removedDevices' | 'losses'>>;

/** A device is given up only if it misses every survey for this long. It may just be busy. */
const confirmMs = 8_000;
const surveyEveryMs = 1_000;

export async function surveyDamage(parts: SurveyParts): Promise<Damage> {
  return (await survey(parts)).damage;
}

export async function surveyForRemoval(parts: SurveyParts): Promise<Damage> {
  return (await survey(parts, { promisesNoLoss: true })).damage;
}

async function survey(
  parts: SurveyParts,
  options?: Pick<DeviceSurvey, 'listed' | 'needsCodes' | 'promisesNoLoss'>,
) {
  const { membership, replicator } = parts;
  const answers = new Map<number, RingDeviceStatus>();
  const lines = await surveyDevices(replicator, {
    readStates: async () => {
      const states = await deviceStatuses(parts, (id) => membership.devices.has(id));
      for (const [id, one] of states) if (!isAway(one)) answers.set(id, one);
      return states;
    },
    needsCodes: (states) => !membership.isFollower && [...states.values()].some(isAway),
    ...options,
  });
  const { lagMs, fragments } = replicator.status();
  // Only the controller's repair passes have seen which codes are stored.
  const codes = membership.isFollower ? codesInUse(parts) : fragments.codes;
  const comparedUs = lagMs === undefined ? undefined : membership.clock.nowUs() - lagMs * 1000;
  return { lines, answers, damage: { ...damageOf(lines, codes), comparedUs } };
}

/** The damage that lasts, before it is accepted. Fails while a device is still opening. */
export async function confirmDamage(parts: SurveyParts): Promise<Damage> {
  const { membership } = parts;
  const listed = new Set<number>();
  let { lines, damage } = await survey(parts, { listed });
  const polling = { clock: membership.clock, everyMs: surveyEveryMs, limitMs: confirmMs };
  await pollUntil(polling, async () => {
    if (damage.away.size === 0) return true;
    const now = await survey(parts, { listed });
    const answered = [...lines].filter(([id]) => !damage.away.has(id) && now.damage.away.has(id));
    // An answer before a listing counts too, since the listing may keep the device busy.
    lines = new Map([...now.lines, ...answered, ...now.answers]);
    damage = { ...now.damage, ...damageOf(lines, now.damage.codes) };
    return false;
  });
  const opening = lines.values().find((one) => one.opening && one.removed !== true);
  if (opening === undefined || !judgeLoss(membership.view, damage).needsRecovery) return damage;
  const message = `Device ${opening.name} on ${opening.node} is still opening, and may have the missing data. Wait for it, or give it up there with \`pileus disk stop ${opening.name} --force\``;
  throw new Failure('busy', 'device-opening', message);
}

/** Returns the damage that remains. */
export async function trustLastResorts(
  { membership }: Pick<SurveyParts, 'membership'>,
  damage: Damage,
): Promise<Damage> {
  for (const id of judgeLoss(membership.view, damage).lastResorts)
    await membership.devices.get(id)?.survey({ what: 'refilled' });
  return withoutLastResorts(membership.map, damage);
}

/** Refuses a ring change that removes or drains devices without which it could never finish. */
export async function checkMayRemove(parts: SurveyParts, ids: readonly number[]): Promise<void> {
  const { damage } = await survey(parts, {
    needsCodes: (states) => [...states].some(([id, one]) => ids.includes(id) && isAway(one)),
    promisesNoLoss: true,
  });
  const { map, view } = parts.membership;
  const dead = ids.filter((id) => damage.away.has(id));
  const risk = dead.length === 0 ? undefined : findRemovalRisk(view, withAway(damage, dead));
  if (risk === undefined) return;
  const message = `Without ${namesOf(dead).join(', ')}, ${risk}. Remedy: ${recoveryRemedy(namesOfAway(map, damage))}`;
  throw new Failure('conflict', 'device-needed', message);
}

/** What forcing the ring of `map` gives up. */
export function outcomeOf(map: ClusterMap, damage: Damage): StorageOutcome {
  const removed = new Set(removedDevices(map));
  const forced = forceRing(map, withoutLastResorts(map, damage)).ring;
  // A second replica on a device that is being drained does not last.
  const staying = viewOf(map).devices.filter((one) => one?.weight && !damage.away.has(one.id));
  const replicas = Math.min(forced.replicaCount, staying.length || forced.replicaCount);
  const count = ['one replica', 'two replicas'][replicas - 1] ?? `${replicas} replicas`;
  const redundancy = `redundancy: the ring has only ${count} until enough machines or disks are in service`;
  return {
    removedDevices: namesOf([...damage.away].filter((id) => !removed.has(id))),
    losses: [
      ...describeLoss(judgeLoss(viewOf(map), damage), damage),
      ...(replicas < map.ring.replicaCount ? [redundancy] : []),
    ],
  };
}

function withoutLastResorts(map: ClusterMap, damage: Damage): Damage {
  const { lastResorts } = judgeLoss(viewOf(map), damage);
  const refilling = new Set([...damage.refilling].filter((id) => !lastResorts.has(id)));
  return { ...damage, refilling };
}

/** The answer to `pileus recover` without `--accept-loss`. */
export function previewOf(cause: string, missing: readonly string[], losses: readonly string[]) {
  const action =
    missing.length === 0
      ? 'To continue with the data that is left, add --accept-loss'
      : `Bring back ${missing.join(', ')} if you can. If they are lost for good, power off the lost machines and add --accept-loss, which removes them`;
  return [
    `${cause}. Nothing was changed. ${action}${losses.length === 0 ? '.' : '. That gives up:'}`,
    ...losses.map((line) => `  ${printable(line)}`),
  ].join('\n');
}

/** `--accept-loss` must not look like a remedy for what it does not repair. */
export function refuseNeedlessLoss(missing: readonly string[]): void {
  if (missing.length === 0) return;
  const message = `Nothing was changed: there is no loss to accept, since all data is available without ${missing.join(', ')}. \`pileus status\` says how to bring them back or remove them`;
  throw new Failure('conflict', 'nothing-to-recover', message);
}

/** `pileus recover` in a cloud without members: one machine, or a controller and storage nodes. */
export function soleRecovery(
  parts: RecoveryParts,
): (acceptLoss: boolean) => Promise<RecoverReport> {
  const lock = new Gate({ name: 'recovery', inFlightMax: 1, waitingMax: 4 });
  return (acceptLoss) =>
    lock.within(async () => {
      const { membership } = parts;
      if (membership.isMember) {
        const message = 'This member is still starting. See pileus status, and retry';
        throw new Failure('busy', 'not-the-controller', message);
      }
      membership.mustLead();
      const damage = await (acceptLoss ? confirmDamage(parts) : surveyDamage(parts));
      const { map, view } = membership;
      const missing = namesOfAway(map, damage);
      const report = { controller: 'controller', term: 0, removedMembers: [] };
      if (!judgeLoss(view, damage).needsRecovery) {
        if (acceptLoss) refuseNeedlessLoss(missing);
        return { ...report, removedDevices: [], losses: [], changed: false };
      }
      const outcome = outcomeOf(map, damage);
      if (!acceptLoss) {
        const preview = previewOf('Some data is unavailable', missing, [
          ...outcome.losses,
          ...(await parts.verifier.forecast(damage.away)),
        ]);
        throw new Failure('conflict', 'not-confirmed', preview);
      }
      await force(parts, await trustLastResorts(parts, damage));
      await parts.verifier.noteAcceptedLoss();
      return { ...report, ...outcome, changed: true };
    });
}

async function force(parts: RecoveryParts, damage: Damage): Promise<void> {
  const { membership, change, closing } = parts;
  const goal = change.finalRing(damage.away);
  // The running step may wait for ever for the lost nodes to confirm a map.
  change.interrupt();
  await change.redirect(async () => {
    await membership.force((map) => forceRing(map, damage), closing);
    const target = rebuiltRing(parts, goal);
    return target && { target: withoutAsking(target), plannedBytes: 0 };
  });
}

/** Undefined if no device with a weight is left, or too few for a stored erasure code. */
function rebuiltRing({ membership, replicator, policies }: SurveyParts, goal: Ring) {
  const removed = removedDevices(membership.map).filter((id) => goal.devices[id] !== undefined);
  const left = goal.devices.filter((one) => one && one.weight > 0 && !removed.includes(one.id));
  const stored = replicator.status().fragments.codes;
  const isNarrower = left.length < weightedDevices(goal);
  if (left.length === 0) return undefined;
  if (isNarrower && widthProblems({ stored, policies }, left.length).length > 0) return undefined;
  const replicas = Math.min(goal.replicaCount, left.length);
  return targetOf(goal, { weights: {}, remove: namesOf(removed), replicas });
}
