/** The interface through which `pileus volume` reads and changes the volume service's records. */

import type { VolumeCore } from '../core.ts';
import { ownAddress } from '../exports/export-rows.ts';
import { holdKey, releaseKey } from '../key-holders.ts';
import { parseSchedule } from '../schedules/schedule.ts';
import { findSchedule, setSchedule } from '../schedules/schedule-rows.ts';
import { sharesForOperator } from '../shares/for-operator.ts';
import { listClearExports, ownAddressOf } from './addresses.ts';
import { adopt, adoptAll, adoptRestored } from './adoption.ts';
import {
  createSnapshots,
  deleteSnapshot,
  detachVolume,
  exportVolume,
  extendVolume,
  refuseCreation,
  renameVolume,
  revertVolume,
} from './changes.ts';
import { deleteVolume, undeleteVolume } from './deletion.ts';
import {
  findVolumes,
  getSnapshot,
  listAttachments,
  listDeleted,
  listSnapshots,
  listVolumes,
} from './lookups.ts';
import { type OperatorParts, operatorUser } from './parts.ts';

export type OperatorVolumes = ReturnType<typeof volumesForOperator>;

export function volumesForOperator(core: VolumeCore, parts: OperatorParts) {
  const operator = { ...parts, core };
  return {
    keys: { hold: holdKey.bind(null, core), release: releaseKey.bind(null, core) },
    shares: sharesForOperator(core),
    adoptAll: adoptAll.bind(null, operator),
    adoptRestored: adoptRestored.bind(null, operator),
    find: findVolumes.bind(null, operator),
    list: listVolumes.bind(null, operator),
    refuseCreation: refuseCreation.bind(null, core),
    /** Records a volume that a command has just created in the engine. */
    async record(id: string, isExported: boolean): Promise<void> {
      await adopt(operator, id, (await parts.store.get(id)).project);
      if (isExported) await exportVolume(core, id, { name: ownAddress.id, mode: 'rw' });
    },
    addressOf: ownAddressOf.bind(null, core),
    clearExports: listClearExports.bind(null, core),
    rename: renameVolume.bind(null, core),
    extend: extendVolume.bind(null, core),
    revert: revertVolume.bind(null, core),
    delete: deleteVolume.bind(null, operator),
    deleted: listDeleted.bind(null, core),
    undelete: undeleteVolume.bind(null, core),
    snapshots: listSnapshots.bind(null, operator),
    /** Checks the text before a command changes anything, and returns a function that sets it. */
    prepareSchedule(text: string | undefined) {
      if (text === undefined) return undefined;
      const schedule = parseSchedule(text);
      return (volume: string) => setSchedule(core, volume, { schedule, userId: operatorUser });
    },
    findSchedule: findSchedule.bind(null, core),
    getSnapshot: getSnapshot.bind(null, operator),
    createSnapshots: createSnapshots.bind(null, core),
    deleteSnapshot: deleteSnapshot.bind(null, core),
    attachments: listAttachments.bind(null, operator),
    export: exportVolume.bind(null, core),
    release: (id: string) => core.engine.releaseWriters(id),
    detach: detachVolume.bind(null, operator),
  };
}
