/** This member's current plan: its own unpublished plan if any, otherwise the cluster's plan. */

import * as fs from 'node:fs';
import { ifThere, systemFiles } from '#common';
import { syncFolder, writePrivate } from '#membership/folder/data-folder';
import { restoreMarkerPath } from '#membership/folder/restore-marker';
import { retireSqlite, sqlitePathIn } from '../database/sqlite-file.ts';
import type { FailoverMember } from '../election/failover-member.ts';
import { type ManagedDatabasePlan, parsePlan } from './plan.ts';

export const planKey = 'database';

export class PlanStore {
  private readonly member: FailoverMember;
  private readonly path: string;
  private parsed: ManagedDatabasePlan | undefined;
  private unpublished: ManagedDatabasePlan | undefined;

  constructor(member: FailoverMember) {
    this.member = member;
    this.path = member.folder.path('state', 'database-plan.json');
    const text = ifThere(() => fs.readFileSync(this.path, 'utf8'));
    this.unpublished = text === undefined ? undefined : parsePlan(JSON.parse(text));
  }

  /** Undefined while the database is SQLite. */
  current(): ManagedDatabasePlan | undefined {
    return this.unpublished ?? this.published();
  }

  get isUnpublished(): boolean {
    return this.unpublished !== undefined;
  }

  /** Whether `backup restore` has left a SQLite file that replaces the cluster's database. */
  get hasRestoredFile(): boolean {
    const { folder } = this.member;
    return (
      !this.isUnpublished &&
      fs.existsSync(restoreMarkerPath(folder)) &&
      fs.existsSync(sqlitePathIn(folder))
    );
  }

  /** Switches atomically to a new database cluster. */
  switchTo(plan: ManagedDatabasePlan): void {
    writePrivate(systemFiles, this.path, JSON.stringify(plan));
    this.unpublished = plan;
  }

  /** Invariant: no control plane uses a database before the controller has published its plan. */
  async publish(): Promise<void> {
    if (this.unpublished === undefined) return;
    if (!this.isKnown) await this.member.shared.set(planKey, this.unpublished, 'as-controller');
    retireSqlite(sqlitePathIn(this.member.folder));
    this.deleteUnpublished();
  }

  /** Drops an unpublished migration plan if another controller has taken over since. */
  dropIfVoid(): void {
    const { leadership, peers } = this.member;
    const controller = leadership.current();
    const term = this.unpublished?.migratedInTerm;
    if (
      term !== undefined &&
      controller !== undefined &&
      controller.term > term &&
      controller.name !== peers.self.name
    )
      this.deleteUnpublished();
  }

  private get isKnown(): boolean {
    return this.published()?.generation === this.unpublished?.generation;
  }

  private published(): ManagedDatabasePlan | undefined {
    const value = this.member.shared.get(planKey);
    if (value !== this.parsed) this.parsed = value === undefined ? undefined : parsePlan(value);
    return this.parsed;
  }

  private deleteUnpublished(): void {
    fs.rmSync(this.path, { force: true });
    syncFolder(systemFiles, this.member.folder.path('state'));
    this.unpublished = undefined;
  }
}
