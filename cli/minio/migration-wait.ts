/** Decides when `pileus migrate --wait` ends, and what it shows until then. */
import { type MigrationStatus, obstacleOf } from '#replicator/foreign/migration/migration-report';
import { renderMigration } from './render-migration.ts';

/** MinIO's scanner visits a folder once in 16 cycles, each of a minute or more. */
export const scannerWaitMinutes = 30;

export class MigrationWait {
  private readonly minutesMax: number;
  private readonly nowMs: () => number;
  private sinceMs: number | undefined;

  /** `minutesMax` is how long a higher count of MinIO's scanner may last. */
  constructor(minutesMax: number, nowMs: () => number) {
    this.minutesMax = minutesMax;
    this.nowMs = nowMs;
  }

  hasEnded(status: MigrationStatus): boolean {
    if (status.state === 'completed' || status.state === 'cancelled') return true;
    const obstacle = obstacleOf(status);
    this.sinceMs = obstacle === 'scanner' ? (this.sinceMs ?? this.nowMs()) : undefined;
    return obstacle === 'scanner' ? this.minutes() >= this.minutesMax : obstacle === 'operator';
  }

  progress(status: MigrationStatus): string {
    const text = renderMigration(status, { isBrief: true });
    if (this.sinceMs === undefined) return text;
    return `${text}\nWaiting for MinIO to count again: ${this.minutes()} of at most ${this.minutesMax} minutes. Stop writing to it, and leave it running. Ctrl-C ends only the wait.`;
  }

  private minutes(): number {
    return Math.floor((this.nowMs() - (this.sinceMs ?? 0)) / 60_000);
  }
}
