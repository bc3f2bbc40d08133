/** Runs the planned rounds: injects their faults, heals them, and records the outages. */
import { Failure, isFailure, messageOf, retry, systemClock } from '#common';
import type { ClusterFaults } from '../../cli/testbed/cluster-faults.ts';
import type { FaultKind } from '../../cli/testbed/fault-kinds.ts';
import { clients, type LinkFault } from '../../cli/testbed/link-faults.ts';
import type { ClusterWatch } from './cluster-watch.ts';
import type { HistoryWriter, Outage } from './history.ts';
import type { PlannedFault, PlannedRound } from './schedule.ts';
import { pausesSince, secondsOf } from './verdict.ts';
import { renderPauses } from './verdict-text.ts';

export interface RoundsParts {
  readonly faults: ClusterFaults;
  readonly watch: ClusterWatch;
  readonly history: HistoryWriter;
  /** Heals the faults early. */
  readonly signal: AbortSignal;
  report(line: string): void;
}

interface Fault extends PlannedFault {
  readonly member: string;
  readonly peer: string;
}

const recoveryMsMax = 180_000;
/** A refill waits for the round's other fault to end. */
const refillMsMax = 2 * recoveryMsMax;
/** The last round of a storm is shortened, but not below this. */
const faultSecondsMin = 8;
/** Writes go on for this long between a new snapshot and the rollback to it. */
const snapshotAgeSeconds = 5;
/** libfaketime reads its file once a second. */
const clockLagMs = 1_000;

export class Rounds {
  private readonly parts: RoundsParts;

  constructor(parts: RoundsParts) {
    this.parts = parts;
  }

  snapshot(member: string): Promise<void> {
    return this.during({ of: 'member', member }, () => this.parts.faults.snapshot(member));
  }

  /** False if the cluster did not recover. */
  async run(round: PlannedRound, secondsLeft: number): Promise<boolean> {
    const { history, watch, report } = this.parts;
    const { faults, text } = await this.resolve(round, secondsLeft);
    const startMs = history.nowMs();
    for (const { kind, member, isReversed } of faults) {
      if (kind !== 'rollback' || !isReversed) continue;
      await this.snapshot(member);
      await this.wait(snapshotAgeSeconds);
    }
    report(text);
    const results = await Promise.allSettled(
      faults.map((fault) => this.wait(fault.afterSeconds).then(() => this.inject(fault))),
    );
    const healedMs = history.nowMs();
    // Whatever ends the faults, the history so far still gets its verdict.
    const missing = results.flatMap((one) =>
      one.status === 'rejected' ? messageOf(one.reason) : [],
    );
    if (missing.length === 0) missing.push(...(await watch.untilRecovered(recoveryMsMax)));
    const [kinds, endMs] = [faults.map(({ kind }) => kind), history.nowMs()];
    history.add({ type: 'round', kinds, text, startMs, healedMs, endMs });
    if (missing.length > 0) {
      history.violation('no-recovery', `The cluster did not recover from ${text}`, missing);
      return false;
    }
    const pauses = renderPauses(pausesSince(history, startMs));
    const purged = `${watch.tombstonesPurged} tombstones purged so far`;
    report(`  recovered in ${secondsOf(endMs - healedMs)} s; pauses: ${pauses}; ${purged}`);
    return true;
  }

  async wait(seconds: number): Promise<void> {
    const { signal } = this.parts;
    try {
      await systemClock.sleep(1000 * seconds, signal);
    } catch (error) {
      if (!signal.aborted) throw error;
    }
  }

  private async resolve({ target, faults: planned }: PlannedRound, secondsLeft: number) {
    const { names } = this.parts.faults.cluster;
    const roles = await this.parts.watch.findRoles();
    const first = typeof target === 'number' ? target : names.indexOf(roles[target] ?? 'm1');
    const nameAt = (slot: number) => names[(first + slot) % names.length] ?? '';
    const secondsMax = Math.max(faultSecondsMin, Math.round(secondsLeft));
    const faults = planned.map((fault) => ({
      ...fault,
      afterSeconds: Math.min(fault.afterSeconds, secondsMax - 2),
      seconds: Math.min(fault.seconds, secondsMax),
      member: nameAt(fault.slot),
      peer: nameAt(fault.peerSlot),
    }));
    const withRoles = (name: string) => {
      const held = Object.entries(roles).flatMap(([role, holder]) => (holder === name ? role : []));
      return held.length === 0 ? name : `${name} (${held.join(', ')})`;
    };
    const texts = faults.map((fault) => {
      const after = fault.afterSeconds === 0 ? '' : `after ${fault.afterSeconds} s `;
      return `${after}${fault.kind} ${describe(fault, withRoles)}`;
    });
    return { faults, text: texts.join(', and ') };
  }

  /** Resolves when the fault has ended. */
  private async inject(fault: Fault): Promise<void> {
    const { faults, watch } = this.parts;
    const { kind, member, seconds } = fault;
    const whileDown = <T>(work: () => Promise<T>) => this.during({ of: 'member', member }, work);
    switch (kind) {
      case 'kill':
        return whileDown(async () => {
          await faults.kill(member);
          await this.wait(seconds);
          await this.boot(member);
        });
      case 'pause':
        return whileDown(async () => {
          faults.pause(member);
          await this.wait(seconds);
          faults.resume(member);
        });
      case 'isolate':
        return whileDown(() => this.breakLink({ kind, machine: member, clients: false }, seconds));
      case 'clock-ahead':
      case 'clock-behind':
        return this.during({ of: 'service', member }, async () => {
          await faults.setClock(member, offsetSecondsOf(fault));
          await this.correctClock(fault);
        });
      case 'clock-at-boot':
        return this.during({ of: 'service', member }, async () => {
          await whileDown(async () => {
            await faults.kill(member);
            await faults.setClock(member, offsetSecondsOf(fault));
            await this.boot(member);
          });
          await this.correctClock(fault);
        });
      case 'rollback':
        return whileDown(async () => {
          await faults.restore(member);
          await this.boot(member);
          const missing = await watch.untilRefilled(member, refillMsMax);
          if (missing.length > 0) throw new Failure('busy', 'start-failed', missing.join('; '));
        });
      default: {
        const link = linkOf(fault);
        const outage = { of: 'link', member: link.from, peer: link.to } as const;
        return this.during(outage, () => this.breakLink(link, seconds));
      }
    }
  }

  /** `up` gives up on a start that only waits, as it may have to for the round's other fault. */
  private boot(member: string): Promise<void> {
    const limits = { clock: systemClock, firstMs: 1_000, maxMs: 1_000, attemptsMax: 3 };
    const isRetryable = (error: unknown) => isFailure(error, 'busy');
    return retry({ ...limits, isRetryable }, () => this.parts.faults.start(member));
  }

  private async correctClock({ member, seconds }: Fault): Promise<void> {
    await this.wait(seconds);
    await this.parts.faults.setClock(member, 0);
    await systemClock.sleep(clockLagMs);
  }

  private async breakLink(link: LinkFault, seconds: number): Promise<void> {
    await this.parts.faults.addLink(link);
    await this.wait(seconds);
    await this.parts.faults.removeLink(link);
  }

  private async during<T>(outage: Pick<Outage, 'of' | 'member' | 'peer'>, work: () => Promise<T>) {
    const { history } = this.parts;
    const startMs = history.nowMs();
    try {
      return await work();
    } finally {
      history.add({ type: 'outage', ...outage, startMs, endMs: history.nowMs() });
    }
  }
}

function linkOf({
  kind,
  member,
  peer,
  isReversed,
}: Fault): Exclude<LinkFault, { kind: 'isolate' }> {
  // No member can know that clients do not reach it, so the shared address could not move.
  if (kind === 'delay-clients')
    return { kind: 'delay', from: clients, to: member, oneWay: true, sparesSharedAddress: true };
  const [from, to] = isReversed ? [peer, member] : [member, peer];
  return { kind: kind === 'delay' ? kind : 'cut', from, to, oneWay: kind !== 'cut' };
}

function offsetSecondsOf({ kind, days, isReversed }: Fault): number {
  const isBehind = kind === 'clock-at-boot' ? isReversed : kind === 'clock-behind';
  return (isBehind ? -days : days) * 86_400;
}

const betweenMembers: readonly FaultKind[] = ['cut', 'cut-one-way', 'delay'];

function describe(fault: Fault, withRoles: (name: string) => string): string {
  const { kind, member, seconds, days, isReversed } = fault;
  if (kind === 'rollback')
    return `${withRoles(member)} to ${isReversed ? 'a new' : 'its last'} snapshot`;
  if (betweenMembers.includes(kind)) {
    const { from, to, oneWay } = linkOf(fault);
    return `${withRoles(from)} ${oneWay ? 'to' : 'and'} ${withRoles(to)} for ${seconds} s`;
  }
  const offset = kind.startsWith('clock-')
    ? ` by ${Math.sign(offsetSecondsOf(fault)) * days} days`
    : '';
  return `${withRoles(member)}${offset} for ${seconds} s`;
}
