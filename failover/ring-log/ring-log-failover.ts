/**
 * Failover with SQLite. A successor fences the controller in the log's head, and rebuilds the file
 * from the ring. `election/takeover.ts` decides when; `pileus recover` does the same at once.
 */
import { ifReachable, repeatPoll } from '#common';
import { restoreMarkerPath } from '#membership/folder/restore-marker';
import { hasQuorum, reachableSuccessors } from '#membership/members/voters';
import { snapshotSqlite, sqlitePathIn } from '../database/sqlite-file.ts';
import type { FailoverMember } from '../election/failover-member.ts';
import {
  type FailoverMode,
  type ForcedTakeover,
  lostTermsMax,
  type ModeStatus,
} from '../election/failover-mode.ts';
import { listSuccessors, successionStepMs, Takeover } from '../election/takeover.ts';
import { LogRows } from './log-rows.ts';
import { dropLog, salvageLog, takeLogTerm } from './ring-log.ts';

const service = 'sqlite-takeover';

type TakeoverCalls = Pick<RingLogFailover, 'takeOver'>;

export class RingLogFailover implements FailoverMode {
  private readonly member: FailoverMember;
  private readonly rows: LogRows;
  private readonly takeover: Takeover;
  private fencedChecks = 0;
  private isDropped = false;

  constructor(member: FailoverMember, isInUse: () => boolean, opened: AsyncDisposableStack) {
    const { cluster, masterKeys, context, peers, leadership, folder } = member;
    this.member = member;
    this.rows = new LogRows({ tables: cluster.tables, secret: masterKeys, random: context.random });
    peers.offer<TakeoverCalls>(service, { takeOver: () => this.takeOver() });
    const run = async () => {
      if (!hasQuorum(peers)) return;
      if (!isInUse()) return this.dropUnusedLog();
      // A backup takes effect when it is restored, and not at some later takeover.
      const isDue = leadership.isLeading()
        ? await this.staysFenced()
        : folder.files.existsSync(restoreMarkerPath(folder));
      if (isDue) await this.takeOver();
    };
    const { clock, log, observers } = context;
    repeatPoll({ clock, log, observers, name: 'sqlite-takeover', everyMs: 5_000, run }, opened);
    this.takeover = new Takeover(member, () => this.takeOver());
    const watch = async () => isInUse() && this.takeover.step();
    repeatPoll(
      { clock, log, observers, name: 'controller-takeover', everyMs: successionStepMs, run: watch },
      opened,
    );
  }

  hasFailedOver(): boolean {
    return this.takeover.hasFailedOver;
  }

  status(): ModeStatus {
    const { peers } = this.member;
    const successors = reachableSuccessors(peers);
    const automatic =
      2 * successors.length > peers.list().length &&
      listSuccessors(this.member).some((name) => successors.includes(name));
    return { database: 'sqlite', automatic, successors, replicas: [], pending: [] };
  }

  problems(): string[] {
    return [];
  }

  async takeOver(): Promise<void> {
    const { leadership } = this.member;
    await leadership.lead(await takeLogTerm(this.rows, leadership.highestTerm()));
  }

  async handOver(to: string): Promise<void> {
    const { leadership, peers } = this.member;
    await leadership.resign('orderly');
    try {
      await peers.of<TakeoverCalls>(to, service).takeOver();
    } catch (error) {
      await this.takeOver();
      throw error;
    }
  }

  exportTo(path: string): Promise<void> {
    return snapshotSqlite({ from: sqlitePathIn(this.member.folder), to: path });
  }

  async force(lead: ForcedTakeover): Promise<string[]> {
    const { leadership, peers } = this.member;
    const wasController = leadership.current()?.name === peers.self.name;
    let dropped = 0;
    await lead(leadership.highestTerm() + lostTermsMax, async () => {
      dropped = await salvageLog(this.rows);
    });
    if (wasController) return [];
    const known = dropped === 0 ? 'if any' : `including the last ${dropped} database transactions`;
    return [`API changes that had not reached the remaining machines, ${known}`];
  }

  private async dropUnusedLog(): Promise<void> {
    if (this.isDropped || !this.member.leadership.controlPlane().isListening) return;
    this.isDropped = (await ifReachable(dropLog(this.rows).then(() => true))) === true;
  }

  /** Detects an interrupted takeover, which has fenced this controller without replacing it. */
  private async staysFenced(): Promise<boolean> {
    const term = (await ifReachable(this.rows.findHead()))?.term ?? 0;
    this.fencedChecks = term > this.member.leadership.highestTerm() ? this.fencedChecks + 1 : 0;
    return this.fencedChecks >= 3;
  }
}
