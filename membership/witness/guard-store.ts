/** The file `positions` of a data folder (docs/formats/positions.md). */
import { replaceWhole } from '#common';
import { encodeCheckedJson, findCheckedJson } from '#common/documents/checked-json';
import { emptyLineage, type Lineage } from '#common/time/lineage';
import type { DataFolder } from '../folder/data-folder.ts';
import type { LedgerEntries } from './position-ledger.ts';

export interface Rollback {
  readonly atUs: number;
  /** Undefined if the data folder noticed the rollback. */
  readonly witness?: string;
  /** The names of devices, and `folder`. */
  readonly subjects: readonly string[];
  /** The subjects had served from their old state before the rollback was noticed. */
  readonly isLate: boolean;
  /** The devices that stayed in service, because too few replicas could refill them. */
  readonly kept: readonly string[];
}

export interface GuardState {
  /** The data folder's own lineage. */
  readonly lineage: Lineage;
  /** The witnesses that were in contact at that position. */
  readonly company: readonly string[];
  /** The folder was restored file by file, and was not vouched for since. */
  readonly isCopy: boolean;
  /** The folder was rolled back, and the member has not yet learned what it may have promised. */
  readonly hasLostVotes: boolean;
  /** Rises with each rollback of the folder. */
  readonly rollbacks: number;
  readonly lastRollback?: Rollback;
  readonly ledger: LedgerEntries;
}

export interface GuardStore {
  readonly state: GuardState;
  /** Durable when it resolves. Calls do not overlap. */
  save(state: GuardState): Promise<void>;
}

export const firstGuardState: GuardState = {
  lineage: emptyLineage,
  company: [],
  isCopy: false,
  hasLostVotes: false,
  rollbacks: 0,
  ledger: {},
};

export const guardFile = { name: 'positions', format: 'pileus-positions 1' };

export async function openGuardStore(folder: DataFolder): Promise<GuardStore> {
  const path = folder.path(guardFile.name);
  const found = await findCheckedJson<GuardState>(folder.disk, {
    ...guardFile,
    folder: folder.root,
  });
  return {
    state: found ? { ...found, isCopy: found.isCopy || wasCopied(folder) } : firstGuardState,
    save: (state) => replaceWhole(folder.disk, path, encodeCheckedJson(guardFile.format, state)),
  };
}

/** `cp -a`, `rsync -a` and `tar` create a file after the time of its last modification. */
function wasCopied(folder: DataFolder): boolean {
  const file = folder.files.statSync(folder.path(guardFile.name), { bigint: true });
  const parent = folder.files.statSync(folder.root, { bigint: true });
  // Without `statx`, the time of the last change is reported as the time of creation.
  return parent.birthtimeNs !== parent.ctimeNs && file.birthtimeNs > file.mtimeNs;
}
