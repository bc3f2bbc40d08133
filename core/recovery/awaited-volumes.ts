/** While volumes come back from a backup, refuses the operations that would find no data. */

import { Failure } from '#common';
import type { RestoreState } from '#core/operations';

export interface AwaitedParts {
  readonly restore: Pick<RestoreState, 'recovery' | 'checkResource' | 'awaitedIds'>;
  isRestoring(): Promise<boolean>;
  /** The volumes that have data according to the database. */
  recordedIds(): Promise<readonly string[]>;
  isReady(id: string): Promise<boolean>;
}

export function stillRestoring(what: string): Failure {
  const why = `${what}. Try again later; pileus backup status shows the progress`;
  return new Failure('conflict', 'volumes-restoring', why, { facts: { why }, worded: true });
}

export class AwaitedVolumes {
  private readonly parts: AwaitedParts;

  constructor(parts: AwaitedParts) {
    this.parts = parts;
  }

  /** Returns whether the restore is still running, and ends the refusals if not. */
  async check(): Promise<boolean> {
    const { restore, isRestoring } = this.parts;
    if ((await restore.recovery()) !== undefined && (await isRestoring())) return true;
    restore.checkResource = undefined;
    restore.awaitedIds = undefined;
    return false;
  }

  /** Like `check`, and also finds out which volumes are back. */
  async update(): Promise<boolean> {
    const { restore, recordedIds, isReady } = this.parts;
    if (!(await this.check())) return false;
    const ids = new Set(restore.awaitedIds ?? (await recordedIds()));
    restore.awaitedIds = ids;
    restore.checkResource = ({ type, id }) => {
      if (type === 'server')
        throw stillRestoring(
          'Servers cannot be changed until all volumes are restored from the backup',
        );
      if (ids.has(id)) throw stillRestoring(`Volume ${id} is not yet restored from the backup`);
    };
    for (const id of ids) if (await isReady(id)) ids.delete(id);
    return true;
  }
}
