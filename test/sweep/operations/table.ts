/** Every operation that is swept, by a name such as `s3 PutObject overwrite`. */
import type { MemoryCloud } from '../machine/memory-cloud.ts';
import { cloudBackupTable } from './backups.ts';
import { jobTable } from './jobs.ts';
import { type Entry, type Operation, operationsOf } from './operation.ts';
import { operatorTable } from './operator.ts';
import { s3Table } from './s3.ts';
import { swiftTable } from './swift.ts';
import { volumeCallTable, workflowTable } from './volume-api.ts';
import { backupTable } from './volume-backups.ts';
import { volumeTable } from './volumes.ts';

const tables: Readonly<Record<string, Readonly<Record<string, Entry<MemoryCloud>>>>> = {
  s3: s3Table,
  swift: swiftTable,
  operator: { ...operatorTable, ...volumeCallTable },
  workflow: workflowTable,
  volume: volumeTable,
  'volume backups': backupTable,
  job: jobTable,
  backup: cloudBackupTable,
};

export const operations: ReadonlyMap<string, Operation<MemoryCloud>> = new Map(
  Object.entries(tables).flatMap(([family, table]) =>
    operationsOf(table).map(([name, operation]) => [`${family} ${name}`, operation] as const),
  ),
);
