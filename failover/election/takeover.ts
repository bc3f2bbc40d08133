/**
 * Replaces a lost controller where no database elects a controller. This decides only who tries and
 * when: the takeover itself is fenced, so two attempts at once cost time and nothing else.
 *
 * The successors try one at a time, in the order that every member derives from the verdict. Time
 * is counted in steps, so that a pause of this process does not look like a long vacancy.
 */
import type { Logger } from '#common';
import { rankSuccessors } from '#membership/members/liveness/successors';
import {
  findLeader,
  isConnected,
  stateIn,
  type Verdict,
} from '#membership/members/liveness/verdict';
import type { Peers } from '#membership/members/member';
import type { Leadership, SharedState } from '#membership/members/member-interfaces';
import { findOutOfService } from '#membership/record/planned-work';

export interface SuccessionParts {
  readonly peers: Pick<Peers, 'self' | 'verdict'>;
  readonly leadership: Pick<Leadership, 'current' | 'isLeading' | 'highestTerm' | 'controlPlane'>;
  readonly shared: Pick<SharedState, 'get'>;
  readonly context: { readonly log: Logger };
}

export const successionStepMs = 500;
const waitMs = {
  /** Down or cut off. */
  gone: 3_000,
  /**
   * The controller runs and does not lead: it is about to resume after a restart, or is handing
   * over.
   */
  idle: 10_000,
  /** The controller should step down by itself. */
  unfit: 15_000,
};
const attemptMs = 8_000;

/** Best first. */
export function listSuccessors({ peers, leadership, shared }: SuccessionParts): string[] {
  const verdict = peers.verdict();
  const controller = leadership.current()?.name ?? peers.self.name;
  return rankSuccessors(verdict, { controller, outOfService: findOutOfService(shared) });
}

export class Takeover {
  private readonly member: SuccessionParts;
  private readonly takeOver: () => Promise<void>;
  private vacantMs = 0;
  /** While positive, an attempt by this member or another may still be running. */
  private quietMs = 0;
  private term: number;
  private lost: string | undefined;

  constructor(member: SuccessionParts, takeOver: () => Promise<void>) {
    this.member = member;
    this.takeOver = takeOver;
    this.term = member.leadership.highestTerm();
  }

  /** Whether the controller has been replaced, and has not returned yet. */
  get hasFailedOver(): boolean {
    return this.lost !== undefined && this.lost !== this.member.leadership.current()?.name;
  }

  /** Must be called every `successionStepMs`. */
  async step(): Promise<void> {
    const { peers, leadership, context } = this.member;
    const verdict = peers.verdict();
    const controller = leadership.current()?.name ?? peers.self.name;
    if (this.lost !== undefined && stateIn(verdict, this.lost) === 'fit') this.lost = undefined;
    this.quietMs =
      leadership.highestTerm() > this.term ? attemptMs : this.quietMs - successionStepMs;
    this.term = leadership.highestTerm();
    if (findLeader(verdict)?.state === 'fit') this.quietMs = 0;
    const cause = this.findVacancy(verdict, controller);
    this.vacantMs = cause === undefined ? 0 : this.vacantMs + successionStepMs;
    if (cause === undefined) return;
    if (cause !== 'idle') this.lost = controller;
    if (this.vacantMs <= waitMs[cause] || this.quietMs > 0) return;
    const successors = listSuccessors(this.member);
    const attempt = Math.floor((this.vacantMs - waitMs[cause]) / attemptMs);
    if (successors[attempt % successors.length] !== peers.self.name) return;
    context.log.warn({ controller, cause }, 'taking over from the controller');
    this.quietMs = attemptMs;
    await this.takeOver();
  }

  private findVacancy(verdict: Verdict, controller: string): keyof typeof waitMs | undefined {
    const { peers, leadership } = this.member;
    // The second of two members has no vote, and cannot tell a dead first member from a broken
    // link.
    const mayAct = verdict.members.length >= 3 && isConnected(verdict, peers.self.name);
    if (!mayAct || leadership.isLeading()) return undefined;
    const leader = findLeader(verdict);
    if (leader !== undefined) return leader.state === 'unfit' ? 'unfit' : undefined;
    return stateIn(verdict, controller) === 'fit' ? 'idle' : 'gone';
  }
}
