/** In every mode: makes a running controller hand over to a member that the verdict prefers. */
import { brokenLinksOf, findMember, isConnected } from '#membership/members/liveness/verdict';
import { findOutOfService } from '#membership/record/planned-work';
import { listSuccessors, type SuccessionParts, successionStepMs } from './takeover.ts';

export interface Handover {
  /** The members to which a switchover is possible now. */
  ready(): readonly string[];
  handOver(to: string): Promise<void>;
}

/** How long each reason must last. A switchover pauses the APIs for some seconds. */
const reasons = {
  'it cannot serve': 3_000,
  'it is being removed': 3_000,
  'its control plane fails to start': 10_000,
  // Requests are relayed meanwhile, but repair and ring changes need a link to every device.
  'another member has fewer broken links': 60_000,
};
type Reason = keyof typeof reasons;

const failedStartsMax = 3;
/** Keeps a fault that follows the controller from moving the role all the time. */
const pauseMs = 30_000;
const pauseAfterFailedStartsMs = 120_000;

export class StepDown {
  private readonly member: SuccessionParts;
  private readonly handover: Handover;
  private dueMs = 0;
  private pausedMs = 0;

  constructor(member: SuccessionParts, handover: Handover) {
    this.member = member;
    this.handover = handover;
  }

  /** Must be called every `successionStepMs`. */
  async step(): Promise<void> {
    const due = this.member.leadership.isLeading() ? this.findDue() : undefined;
    this.dueMs = due === undefined ? 0 : this.dueMs + successionStepMs;
    this.pausedMs -= successionStepMs;
    if (due === undefined || this.dueMs < reasons[due.reason] || this.pausedMs > 0) return;
    this.member.context.log.warn(due, 'this member hands over as controller');
    const hasFailedStarts = due.reason === 'its control plane fails to start';
    this.pausedMs = hasFailedStarts ? pauseAfterFailedStartsMs : pauseMs;
    await this.handover.handOver(due.to);
  }

  private findDue(): { readonly reason: Reason; readonly to: string } | undefined {
    const { peers, shared } = this.member;
    const verdict = peers.verdict();
    // The other members replace a controller that is cut off.
    if (!isConnected(verdict, peers.self.name)) return undefined;
    for (const to of listSuccessors(this.member)) {
      const departs = findMember(verdict, to)?.isLeaving || to === findOutOfService(shared);
      const reason = departs || to === peers.self.name ? undefined : this.findReason(to);
      if (reason !== undefined && this.handover.ready().includes(to)) return { reason, to };
    }
    return undefined;
  }

  private findReason(successor: string): Reason | undefined {
    const { peers, leadership } = this.member;
    const verdict = peers.verdict();
    const own = findMember(verdict, peers.self.name);
    const { isListening, failedStarts } = leadership.controlPlane();
    if (own?.state === 'unfit') return 'it cannot serve';
    if (own?.isLeaving) return 'it is being removed';
    if (!isListening && failedStarts >= failedStartsMax) return 'its control plane fails to start';
    if (brokenLinksOf(verdict, successor).length < brokenLinksOf(verdict, peers.self.name).length)
      return 'another member has fewer broken links';
    return undefined;
  }
}
