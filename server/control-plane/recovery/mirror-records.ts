/** The rows of volume mirrors, copied to the storage. */
import { type MirrorLink, mirrorRecord } from '#core/volume';
import type { Rows } from '#quorum';
import { ControlRecords } from '#quorum/control-records';

export const mirrorRecords = (tables: Rows): MirrorLink['records'] =>
  new ControlRecords(tables, 'volume-mirror', mirrorRecord);
