/** `test/record.tsv`: the last result of each test file for the present version. */
import * as fs from 'node:fs';
import { join } from 'node:path';
import { version } from '#membership/version';
import { root, type TestFile } from './test-files.ts';

export interface Entry {
  readonly result: 'passed' | 'failed';
  readonly commit: string;
  readonly seconds: number;
  /** The options and variables that set its size, or `default`. */
  readonly size: string;
  /** This run and all earlier failed runs of this version. */
  readonly attempts: number;
}

export const recordPath = 'test/record.tsv';
const heading = `file (version ${version})\tresult\tcommit\tseconds\tsize\tattempts`;

export const keyOf = ({ path, onPostgresql }: Pick<TestFile, 'path' | 'onPostgresql'>): string =>
  onPostgresql ? `${path} on PostgreSQL` : path;

/** The record of another version counts as empty. */
export function parseRecord(text: string): Map<string, Entry> {
  const [first, ...lines] = text.trimEnd().split(/\r?\n/);
  const entries = (first === heading ? lines : []).map((line): [string, Entry] => {
    const [key = '', result, commit = '', seconds, size = '', attempts] = line.split('\t');
    const run = { commit, seconds: Number(seconds), size, attempts: Number(attempts) };
    return [key, { result: result === 'passed' ? result : 'failed', ...run }];
  });
  return new Map(entries);
}

/** Entries of files that no longer exist are dropped. */
export function renderRecord(
  entries: ReadonlyMap<string, Entry>,
  files: readonly TestFile[],
): string {
  const lines = files.map(keyOf).flatMap((key) => {
    const entry = entries.get(key);
    if (entry === undefined) return [];
    const { result, commit, seconds, size, attempts } = entry;
    return [key, result, commit, seconds.toFixed(1), size, attempts].join('\t');
  });
  return `${[heading, ...lines].join('\n')}\n`;
}

export function readRecord(): Map<string, Entry> {
  const file = join(root, recordPath);
  return parseRecord(fs.existsSync(file) ? fs.readFileSync(file, 'utf8') : '');
}

export function withEntries(
  record: ReadonlyMap<string, Entry>,
  added: ReadonlyMap<string, Entry>,
): Map<string, Entry> {
  const entries = new Map(record);
  for (const [key, entry] of added) {
    const last = record.get(key);
    const failures = last?.result === 'failed' ? last.attempts : (last?.attempts ?? 1) - 1;
    entries.set(key, { ...entry, attempts: entry.attempts + failures });
  }
  return entries;
}

/** The record is committed, and the product's own variables may hold secrets. */
const setsSize =
  /^PILEUS_((TEST(?!_PATH$)|FILL|STORM)_\w+|\w*KILLS|ENGINES|FAULTS|LARGE_MIB|RACES|TREE_FILES)$/;

/** A variable that names a file is listed without its value, which describes only this machine. */
export function renderSize(thorough: boolean, environment: NodeJS.ProcessEnv): string {
  const variables = Object.entries(environment)
    .filter(([name]) => setsSize.test(name))
    .map(([name, value = '']) => (/[/\s]/.test(value) ? name : `${name}=${value}`));
  return [...(thorough ? ['--thorough'] : []), ...variables.sort()].join(' ') || 'default';
}

/** Reads the file again, because another run may have added to it. */
export function addToRecord(added: ReadonlyMap<string, Entry>, files: readonly TestFile[]): void {
  const [file, draft] = [join(root, recordPath), join(root, `${recordPath}.${process.pid}.log`)];
  fs.writeFileSync(draft, renderRecord(withEntries(readRecord(), added), files));
  fs.renameSync(draft, file);
}
