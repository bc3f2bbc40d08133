/** `pileus backup contents`. */
import type { Command } from 'commander';
import { renderBytes } from '#common/amounts';
import type {
  BackedUpObject,
  BackupContents,
  ObjectsRequest,
} from '#replicator/backup/restoring/list-contents';
import { call } from '#server/operator/client';
import { cloudCommand, folderOf, print } from '../options.ts';
import { printable, printableLine } from '../printable.ts';
import { renderTable } from '../table.ts';
import { summaryText, timeText } from './backup-text.ts';
import { type ChoiceOptions, choiceOf, placeHelp, withChoice } from './inspect.ts';

interface Options extends ChoiceOptions {
  readonly bucket?: string;
  readonly prefix?: string;
  readonly versions?: boolean;
}

export const contentsCommand = (): Command =>
  withChoice(
    cloudCommand(
      'contents',
      'list the buckets and volumes of a backup, or the objects of one bucket; with a place, no cloud is needed',
    ),
  )
    .argument('[place]', placeHelp)
    .option('--bucket <name>', 'list the objects of this bucket')
    .option('--prefix <text>', 'only the keys that begin so')
    .option('--versions', 'also noncurrent versions and delete markers')
    .action(contents);

async function contents(place: string | undefined, options: Options, command: Command) {
  const { bucket: name, prefix, versions, json } = options;
  if (name === undefined && (prefix ?? versions) !== undefined)
    command.error('error: --prefix and --versions need --bucket');
  const reader = await openReader(place, options);
  if (name === undefined) {
    const found = await reader.contents();
    print(json ? found : renderContents(printable(found)));
    if (found.damage.length > 0) process.exitCode = 1;
    return;
  }
  const all: BackedUpObject[] = [];
  for (let page: ObjectsRequest | undefined = { name, prefix, versions }; page !== undefined;) {
    const { objects, next } = await reader.objects(page);
    if (json) for (const one of objects) all.push(one);
    else if (objects.length > 0) print(objects.map((one) => lineOf(one, options)).join('\n'));
    else print('The backup has no such objects.');
    page = next && { ...page, ...next, atMs: undefined };
  }
  if (json) print(all);
}

async function openReader(place: string | undefined, options: Options) {
  const { repository: access, ...choice } = await choiceOf(place, options);
  if (access === undefined)
    return {
      contents: () => call(folderOf(options), 'backup-content-list', choice),
      objects: (page: ObjectsRequest) =>
        call(folderOf(options), 'backup-object-list', { ...choice, ...page }),
    };
  const [{ repositoryOf }, { listContents, listObjects }] = await Promise.all([
    import('../../backup/open-repository.ts'),
    import('#replicator/backup/restoring/list-contents'),
  ]);
  const repository = repositoryOf(access);
  return {
    contents: () => listContents(repository, choice),
    objects: (page: ObjectsRequest) => listObjects(repository, { ...choice, ...page }),
  };
}

function renderContents({ backup, buckets, volumes, damage }: BackupContents): string {
  const rows = [
    ...buckets.map(({ name, id }) => ['bucket', name, '', id]),
    ...volumes.map(({ name, sizeBytes, id }) => ['volume', name, renderBytes(sizeBytes), id]),
  ];
  return [
    `Backup ${summaryText(backup)}.`,
    ...(rows.length > 0 ? [renderTable(['kind', 'name', 'size', 'id'], rows)] : []),
    ...backup.failures.examples.map((what) => `It could not read ${what}`),
    ...backup.omissions.examples.map((what) => `It lacks ${what}`),
    ...damage.map((what) => `The list is incomplete: ${what}`),
  ].join('\n');
}

/** The columns are fixed, since a listing is printed page by page. */
function lineOf(object: BackedUpObject, { versions }: Options): string {
  const { key, size, modifiedUs, versionId, isLatest, isDeleteMarker } = object;
  const version = versions ? [isLatest ? 'current   ' : 'noncurrent', versionId.padEnd(32)] : [];
  const bytes = (isDeleteMarker ? 'deleted' : renderBytes(size)).padStart(10);
  return printableLine([timeText(modifiedUs), bytes, ...version, key].join('  '));
}
