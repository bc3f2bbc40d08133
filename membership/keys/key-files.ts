/** The files that replacements of the master key add (docs/formats/master-key.md). */
import { hash } from 'node:crypto';
import { readOperatorFile } from '#common/documents/operator-file';
import { Failure } from '#common/failure';
import { type DataFolder, entriesOf } from '../folder/data-folder.ts';

/** As exported: the keys in hexadecimal, newest first, joined by hyphens. The last is the salt. */
export type KeyLine = string;

export interface KeyFile {
  /** Within the data folder. */
  readonly path: string;
  /** The number of keys in the file's key line. */
  readonly generation: number;
  readonly id: string;
  readonly isWrapped: boolean;
}

export const keyBytes = 24;
export const keyFilePattern = /^secrets\/master-key-(\d+)-([0-9a-f]{16})(\.vault)?$/;

export const isKeyLine = (text: string): boolean => /^[0-9a-f]{48}(-[0-9a-f]{48})*$/.test(text);

export const idOf = (line: KeyLine): string => hash('sha256', line).slice(0, 16);

export const keysOf = (line: KeyLine): Buffer[] =>
  line.split('-').map((key) => Buffer.from(key, 'hex'));

/** The key line itself, and each line from which it descends. */
export const ancestryOf = (line: KeyLine): KeyLine[] =>
  line.split('-').map((_, at, keys) => keys.slice(at).join('-'));

export const saltOf = (line: KeyLine): string => line.slice(line.lastIndexOf('-') + 1);

export const pathOf = (line: KeyLine, form: 'clear' | 'wrapped'): string =>
  `secrets/master-key-${line.split('-').length}-${idOf(line)}${form === 'wrapped' ? '.vault' : ''}`;

/** Newest first. Of two files with one key, the clear one comes first. */
export function keyFilesAmong(paths: readonly string[]): KeyFile[] {
  const files = paths.toSorted().flatMap((path) => {
    const [, generation, id, suffix] = keyFilePattern.exec(path) ?? [];
    const isWrapped = suffix !== undefined;
    return id === undefined ? [] : [{ path, generation: Number(generation), id, isWrapped }];
  });
  return files.sort((one, other) => other.generation - one.generation);
}

export const listKeyFiles = (folder: DataFolder): KeyFile[] =>
  keyFilesAmong(entriesOf(folder.files, folder.path('secrets')).map((name) => `secrets/${name}`));

/** The keys that a cluster record's files have in the clear. */
export function clearKeysIn(files: Readonly<Record<string, string>>): Buffer[] {
  const clear = keyFilesAmong(Object.keys(files)).filter(({ isWrapped }) => !isWrapped);
  return [...clear.map(({ path }) => path), 'secrets/salt'].flatMap((path) =>
    keysOf(String(Buffer.from(files[path] ?? '', 'base64')).trim()),
  );
}

export function readExportedKey(path: string): KeyLine {
  const line = readOperatorFile(path).trim().toLowerCase();
  if (isKeyLine(line)) return line;
  const message = `${path} does not hold a master key. Name a file with the output of \`pileus master-key export\``;
  throw new Failure('invalid', 'bad-master-key', message);
}
