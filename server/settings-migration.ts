/**
 * Migrates stored settings that were renamed or removed. A start rewrites the files that it may
 * change. Every reader migrates in memory too, for read-only files, backups and the cluster record.
 */
import { basename, join } from 'node:path';
import { type Document, isMap, isScalar, parse, parseDocument } from 'yaml';
import type { Logger } from '#common';
import { readOperatorFile } from '#common/documents/operator-file';
import { systemCodeOf } from '#common/failure';
import { type DataFolder, writePrivate } from '#membership/folder/data-folder';
import { findMemberId } from '#membership/folder/member-id';

/** A setting without a present name is removed. */
const renamed: readonly (readonly [section: string, former: string, present?: string])[] = [
  ['proxy', 'frontThreads', 'httpWorkers'],
  ['proxy', 'frontThreadsKept', 'httpWorkersMin'],
  ['cluster', 'asideMs', 'suspendMs'],
  ['cluster', 'asideMsMax', 'suspendMsMax'],
  ['network', 'tunnelCard', 'tunnelNic'],
  ['cloud', 'nativeChecksums'],
  ['gateway', 'logFileBytes'],
  ['gateway', 'logFilesMax'],
];

/** True if anything was changed. Where both names are set, their values had to be equal. */
export function migrateDocument(document: Document): boolean {
  let isChanged = false;
  for (const [section, former, present] of renamed)
    for (const [map, prefix] of [
      [document.get(section), ''],
      [document.contents, `${section}.`],
    ] as const) {
      if (!isMap(map)) continue;
      const key = map.items
        .map((pair) => pair.key)
        .find((one) => isScalar(one) && one.value === prefix + former);
      if (!isScalar(key)) continue;
      if (
        present === undefined ||
        document.hasIn([section, present]) ||
        document.has(`${section}.${present}`)
      )
        map.delete(key);
      else key.value = prefix + present;
      isChanged = true;
    }
  return isChanged;
}

/** For a parsed file. Its JSON is YAML, in which aliases are resolved. */
export function migrateSettings(settings: unknown): unknown {
  const text = JSON.stringify(settings ?? null);
  if (!renamed.some(([, former]) => text.includes(former))) return settings;
  const document = parseDocument(text);
  return migrateDocument(document) ? parse(String(document)) : settings;
}

/**
 * A link or a read-only file belongs to whoever manages it. On a member, `settings set` migrates
 * the shared file, because an edit at the start could replace the cluster's newer version.
 */
export function migrateSettingsFiles(folder: DataFolder, log: Logger): void {
  const shared = findMemberId(folder) === undefined ? ['settings.yaml'] : [];
  for (const path of [...shared, 'settings.local.yaml'].map((name) => folder.path(name))) {
    if (!folder.files.existsSync(path)) continue;
    const document = parseDocument(readOperatorFile(path, folder.files));
    if (!migrateDocument(document) || !isOwnFile(folder, path)) continue;
    try {
      writePrivate(folder.files, path, String(document));
      log.info({ path }, 'migrated settings in the file');
    } catch (error) {
      // Such as a file that is mounted into a container, or a full disk.
      if (systemCodeOf(error) === undefined) throw error;
      folder.files.rmSync(`${path}.new`, { force: true });
      log.warn({ err: error, path }, 'cannot migrate settings in the file; they still apply');
    }
  }
}

function isOwnFile({ files, root }: DataFolder, path: string): boolean {
  const { mode, uid } = files.statSync(path);
  const isLink = files.realpathSync(path) !== join(files.realpathSync(root), basename(path));
  return !isLink && (mode & 0o200) !== 0 && uid === process.geteuid?.();
}
