/** `pileus bucket du`: which folders of a bucket use its space. */
import type { Command } from 'commander';
import { renderBytes } from '#common/amounts';
import type { FolderUsage, UsagePosition } from '#objects';
import { call } from '#server/operator/client';
import { progressLine } from '../../progress.ts';
import { cloudCommand, folderOf, integerArgument, print } from '../options.ts';
import { renderTable } from '../table.ts';
import { type BucketInput, byName, withInput } from './naming.ts';

interface Input extends BucketInput {
  readonly prefix?: string;
  readonly top: number;
}

const counts = [
  'objects',
  'bytes',
  'versions',
  'version_bytes',
  'uploads',
  'upload_bytes',
  'saved_bytes',
] as const;
const noUsage = (folder: string): FolderUsage => ({
  folder,
  objects: 0,
  bytes: 0,
  versions: 0,
  version_bytes: 0,
});
const sizeOf = (one: FolderUsage) => one.bytes + one.version_bytes + (one.upload_bytes ?? 0);
const bySize = (a: FolderUsage, b: FolderUsage) => sizeOf(b) - sizeOf(a);

export const duCommand = (): Command =>
  byName(
    cloudCommand(
      'du',
      "list a bucket's largest folders, with old versions and unfinished uploads apart",
    ),
  )
    .argument('[prefix]', 'a folder, such as photos/2025/')
    .option('--top <n>', 'how many folders to show', integerArgument(1, 100_000), 20)
    .action(withInput(showUsage));

async function showUsage(input: Input): Promise<void> {
  const { folders, total } = await measure(input);
  if (input.json === true) return print({ folders, total });
  const rows = [...folders, total].map((one) => [
    one === total ? 'total' : one.folder === total.folder ? `${one.folder}*` : one.folder,
    ...[
      renderBytes(one.bytes),
      String(one.objects),
      renderBytes(one.version_bytes),
      String(one.versions),
    ],
    ...(total.uploads ? [renderBytes(one.upload_bytes ?? 0), String(one.uploads ?? 0)] : []),
    ...(total.saved_bytes ? [renderBytes(one.saved_bytes ?? 0)] : []),
  ]);
  const ofUploads = total.uploads ? ['upload size', 'unfinished uploads'] : [];
  const ofSaving = total.saved_bytes ? ['saved by compression'] : [];
  const headings = ['folder', 'size', 'objects', 'old size', 'old versions'];
  print(renderTable([...headings, ...ofUploads, ...ofSaving], rows));
}

/**
 * Folders arrive in order, so only the largest folders and the folders that can still grow are
 * kept.
 */
async function measure(input: Input) {
  const { bucket: container, project, top } = input;
  const prefix = (input.prefix ?? '').replace(/[^/]$/, '$&/');
  const total = noUsage(prefix);
  let kept = new Map<string, FolderUsage>();
  let after: UsagePosition | undefined;
  const line = progressLine();
  try {
    do {
      const page = await call(folderOf(input), 'bucket-folder-list', {
        container,
        project,
        prefix,
        after,
      });
      for (const usage of page.folders) {
        const sum = kept.getOrInsertComputed(usage.folder, () => noUsage(usage.folder));
        for (const count of counts.filter((one) => one in usage))
          for (const one of [sum, total]) one[count] = (one[count] ?? 0) + (usage[count] ?? 0);
      }
      after = page.next;
      const isOpen = ({ folder }: FolderUsage) => after?.nameMarker.startsWith(folder);
      const largest = [...kept.values()].sort(bySize).filter((one, at) => at < top || isOpen(one));
      kept = new Map(largest.map((one) => [one.folder, one]));
      line.show({
        what: 'Objects counted:',
        done: total.objects + total.versions,
        total: 0,
        unit: 'steps',
      });
    } while (after !== undefined);
  } finally {
    line.end();
  }
  return { folders: [...kept.values()], total };
}
