/**
 * Detects a restored database. The database and the storage each hold a generation, which is raised
 * in the database first, so the storage's generation is higher only if the database is an older
 * copy.
 */
import * as fs from 'node:fs';
import { Type } from 'typebox';
import type { RestoreState } from '#core/operations';
import type { Rows } from '#quorum';
import { ControlRecords } from '#quorum/control-records';

const schema = Type.Object({ generation: Type.Integer({ minimum: 0 }) });

export interface GenerationParts {
  readonly tables: Rows;
  readonly restore: RestoreState;
  /** The same for all control planes that share the database. */
  readonly database: string;
  readonly markerPath: string;
}

export class Generation {
  private readonly parts: GenerationParts;
  private readonly records: ControlRecords<typeof schema>;

  constructor(parts: GenerationParts) {
    this.parts = parts;
    this.records = new ControlRecords(parts.tables, 'generation', schema);
  }

  /** Opens a recovery, and returns true, when the database was restored. */
  async check(): Promise<boolean> {
    const { restore, database, markerPath } = this.parts;
    // Read the storage first: another control plane may raise both in between.
    const stored = (await this.records.find(database))?.generation ?? 0;
    const isMarked = fs.existsSync(markerPath);
    const isRestored = isMarked || stored > (await restore.generation());
    if (isRestored) await restore.begin(isMarked ? 'command' : 'generation', stored);
    if (isMarked) fs.rmSync(markerPath);
    restore.markChecked();
    return isRestored;
  }

  /** Call only after `check`; otherwise it could erase the evidence of a restore. */
  async advance(): Promise<void> {
    const generation = await this.parts.restore.advance();
    await this.records.update(this.parts.database, (present) =>
      (present?.generation ?? 0) >= generation ? undefined : { generation },
    );
  }
}
