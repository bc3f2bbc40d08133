/** Copies the settings that are stored on the devices into a backup, and back after a restore. */

import { type Disk, startJob } from '#common';
import { LineEncoder, readLineFile } from '#common/work/line-file';
import type { Handlers } from '#core/control/calls/call-table';
import type { DataFolder } from '#membership/folder/data-folder';
import { storedSettingsFile } from '#membership/folder/restore-marker';
import { hasSettings, type ObjectService } from '#objects';
import type { Verifier } from '#replicator/verify/index';
import type { ServerContext } from '../../process/context.ts';

interface BackupParts {
  readonly folder: DataFolder;
  readonly objects: ObjectService;
  readonly verifier: Verifier;
}

const blockLinesMax = 100;

export async function importStoredSettings(
  { folder, objects }: BackupParts,
  { log }: ServerContext,
) {
  const restored = folder.path(storedSettingsFile);
  if (!folder.files.existsSync(restored)) return;
  const rows = await objects.backup.importSettings(readLines(folder.disk, restored));
  objects.containers.forget();
  if (rows > 0) log.warn({ rows }, 'restored the settings of buckets and IAM from the backup');
  folder.files.rmSync(restored);
}

export function openStoredSettings(
  parts: BackupParts,
  context: ServerContext,
  opened: AsyncDisposableStack,
): Handlers<'settings-export'> {
  const { folder, objects, verifier } = parts;
  const { clock, log, observers } = context;
  if (folder.files.existsSync(folder.path(storedSettingsFile))) {
    const step = () => importStoredSettings(parts, context).then(() => 'idle' as const);
    const name = 'restore of bucket and IAM settings';
    const job = startJob(
      { name, step },
      { clock, log, observers, restRatio: 0, idleMs: 86_400_000 },
    );
    opened.defer(() => job.stop());
  }
  return {
    'settings-export': async ({ path }) => {
      const lines = objects.backup.exportSettings(verifier.partitionKeys(hasSettings));
      await writeLines(folder.disk, path, lines);
      return {};
    },
  };
}

async function* readLines(disk: Disk, path: string): AsyncGenerator<string, void> {
  for await (const lines of readLineFile(disk, path)) yield* lines;
}

async function writeLines(disk: Disk, path: string, lines: AsyncIterable<string>): Promise<void> {
  const file = await disk.open(path, 'create');
  const encoder = new LineEncoder(path);
  const waiting: string[] = [];
  const flush = () => {
    const at = encoder.bytes;
    return file.write([encoder.block(waiting.splice(0))], at);
  };
  try {
    for await (const line of lines) if (waiting.push(line) === blockLinesMax) await flush();
    if (waiting.length > 0) await flush();
  } finally {
    await file.close();
  }
}
