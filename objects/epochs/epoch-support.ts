/** Whether every node of the cluster enforces fences and stores row epochs. Only the controller knows, so it tells the other API nodes through a row. */
import type { StoredRow, Tables } from '#cluster';
import type { SoleCoordinator } from '../containers/sole-coordinator.ts';
import { fenceTable } from '../rows/tables.ts';
import { untilKnown } from '../rows/until-known.ts';
import { encodeCounter } from './container-fences.ts';

export interface EpochSupportParts {
  readonly tables: Tables;
  readonly sole: SoleCoordinator;
  readonly withoutEpochs: () => readonly string[] | undefined;
}

const enabledRef = { table: fenceTable, partition: 'enabled', sort: '' };

export class EpochSupport {
  /** This process has seen epochs enabled, so devices may hold rows with them. */
  wasEnabled = false;
  private readonly parts: EpochSupportParts;
  private published: boolean | undefined;

  constructor(parts: EpochSupportParts) {
    this.parts = parts;
  }

  async isEnabled(): Promise<boolean> {
    const { tables, withoutEpochs } = this.parts;
    const older = withoutEpochs();
    if (older !== undefined) return older.length === 0;
    const isEnabled = (await tables.get(enabledRef)) !== undefined;
    this.wasEnabled ||= isEnabled;
    return isEnabled;
  }

  /** Called periodically. Writes only when this process knows the answer and that has changed. */
  async publish(): Promise<void> {
    const { tables, sole, withoutEpochs } = this.parts;
    const older = sole.isActive ? undefined : withoutEpochs();
    const isEnabled = older && older.length === 0;
    if (isEnabled !== undefined && isEnabled !== this.published) {
      const change = (present: StoredRow | undefined) => {
        if (!isEnabled) return 'delete';
        return present === undefined ? encodeCounter(1) : 'keep';
      };
      this.published = undefined;
      this.wasEnabled ||= isEnabled;
      await untilKnown(() => tables.update(enabledRef, change, { frees: true }));
    }
    this.published = isEnabled;
  }
}
