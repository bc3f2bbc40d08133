/** What the volumes, images and backups of a cloud in memory need from it. */
import type { Imports } from '#replicator/foreign/import/imports';
import type { ObjectStore } from '../../../server/interfaces/storage-calls.ts';
import type { Cloud } from '../fixture/cloud.ts';
import type { Machine } from './machine.ts';

export interface MachineCloud extends Cloud {
  readonly machine: Machine;
  readonly store: ObjectStore;
  imports(): Promise<Imports>;
}
