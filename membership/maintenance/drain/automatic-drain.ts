/**
 * Drains a machine that stays down, and restores its weights when it returns.
 *
 * Invariant: a drained device stays in the ring with weight 0. Tombstones are purged only when
 * every device of the ring responds and has no older version of the row, so the device cannot bring
 * back deleted data.
 */

import { isDeepStrictEqual } from 'node:util';
import type { Ring } from '#ring';
import type { ClusterNode } from '../../cluster-map.ts';
import { isConnected } from '../../members/liveness/verdict.ts';
import type { MemberContext } from '../../members/member-interfaces.ts';
import { hasQuorum } from '../../members/voters.ts';
import { findOutOfService } from '../../record/planned-work.ts';
import { removedDevices } from '../../removed-devices.ts';
import { trialGrowth } from '../../ring/class-survey.ts';
import type { RingDeviceStatus } from '../../status/cloud-status.ts';
import {
  findDrainObstacle,
  findSpaceObstacle,
  findWidthObstacle,
  reweigh,
  type Weights,
} from '../../status/drain-obstacles.ts';
import type { DrainStatus } from '../../status/machine-types.ts';
import { disksIn } from '../../status/shared-drives.ts';
import type { ControlStatus } from '../../status/status-parts.ts';
import { judgeChange, withoutAsking } from '../../status/survival.ts';
import { type DrainMachine, type DrainPlan, planDrain } from './plan-drain.ts';

type Devices = ReadonlyMap<number, RingDeviceStatus>;

const weightsKey = 'drained-weights';

export class AutomaticDrain {
  private readonly member: MemberContext;
  /** Observed by this controller only, so a failover restarts the delay. */
  private readonly seen = new Map<string, { isDown: boolean; sinceMs: number }>();
  private lines: ReadonlyMap<string, DrainStatus> = new Map();
  private built: { key: string; after: Ring; harm: string | undefined } | undefined;

  constructor(member: MemberContext) {
    this.member = member;
  }

  status(): Partial<ControlStatus> {
    return {
      machines: [...this.lines].map(([name, drain]) => ({ name, drain })),
      notes: [...this.lines.values()].map(({ text }) => text),
    };
  }

  async pass(signal: AbortSignal): Promise<void> {
    const { shared, leadership, peers, membership, ring, context } = this.member;
    const before = (shared.get(weightsKey) ?? {}) as Weights;
    const isQuiet =
      Object.keys(before).length === 0 &&
      membership.devices.values().every(({ contact }) => contact?.isResponsive !== false);
    if (isQuiet || !leadership.isLeading() || !hasQuorum(peers)) {
      this.seen.clear();
      this.lines = new Map();
      return;
    }
    const { lines, saved, weights } = await this.plan(before);
    this.lines = lines;
    // Saved before the ring changes, so that a crash cannot lose the weights.
    if (!isDeepStrictEqual(saved, before)) await shared.set(weightsKey, saved);
    if (Object.keys(weights).length === 0) return;
    const dead = Object.entries(weights).flatMap(([id, weight]) => (weight > 0 ? [] : Number(id)));
    const what = dead.length > 0 ? 'draining a dead machine' : 'restoring a drained machine';
    context.log.warn({ weights }, what);
    // The plan has judged a drain, and a restored machine gets the operator's own weights.
    await ring.retarget((rings) => withoutAsking(reweigh(rings, weights)), dead, signal);
  }

  private async plan(saved: Weights): Promise<DrainPlan> {
    const { shared, membership, ring, context } = this.member;
    const devices = await ring.devices();
    const [goal, { state }] = [ring.goal(), ring.progress()];
    const removed = removedDevices(membership.map);
    const isHeld = state === 'paused' || state === 'undoing';
    return planDrain({
      saved,
      machines: membership.map.nodes
        .filter((node) => !node.devices.every((id) => removed.includes(id)))
        .map((node) => this.observe(node, devices, goal)),
      outOfService: findOutOfService(shared),
      ring: isHeld ? 'held' : state === 'running' ? 'changing' : 'idle',
      afterMs: context.settings.cloud.drainAfterMs,
      nowMs: context.clock.nowUs() / 1000,
      findObstacle: (weights) =>
        findDrainObstacle(goal, weights) ?? this.findObstacle(goal, weights, devices),
    });
  }

  /** The ring is built and judged only once, since a dead machine is examined in every pass. */
  private findObstacle(goal: Ring, weights: Weights, devices: Devices): string | undefined {
    const { ring, epoch, nodes } = this.member.membership.map;
    const [sites, codes] = [{ nodes, disks: disksIn(devices) }, this.member.ring.codes()];
    const key = JSON.stringify([epoch, goal.devices, weights, codes]);
    if (this.built?.key !== key) {
      const after = reweigh({ ring, goal, growth: trialGrowth(ring, sites.disks) }, weights);
      const change = { before: goal, after, sites, codes };
      this.built = { key, after, harm: findWidthObstacle(change) ?? judgeChange(change).lowers };
    }
    const { after, harm } = this.built;
    return harm ?? findSpaceObstacle({ before: ring, after, sites, codes });
  }

  private observe({ name, devices: ids }: ClusterNode, lines: Devices, goal: Ring): DrainMachine {
    const { shared, peers } = this.member;
    const known = ids.flatMap((id) => lines.get(id) ?? []);
    const isSilent = known.length > 0 && known.every(({ offline }) => offline === true);
    // A member that only the controller cannot reach still has its share of the data.
    const isDown = isSilent && !isConnected(peers.verdict(), name);
    const nowMs = this.member.context.clock.monotonicMs();
    const last = name === findOutOfService(shared) ? undefined : this.seen.get(name);
    const sinceMs = last?.isDown === isDown ? last.sinceMs : nowMs;
    this.seen.set(name, { isDown, sinceMs });
    const devices = ids.flatMap((id) => {
      const [device, line] = [goal.devices[id], lines.get(id)];
      // A new member's device has no status before its first wave.
      const isUsable = line === undefined || (line.state === 'ok' && line.refilled === undefined);
      return device ? { id, name: device.device, weight: device.weight, isUsable } : [];
    });
    return { name, isDown, devices, forMs: nowMs - sinceMs };
  }
}
