/** `test/record.tsv`: the last result of each test file for the present version. */
import * as fs from 'node:fs';
import { join } from 'node:path';
import { version } from '#membership/version';
import { root, type TestFile } from './test-files.ts';

export interface Entry {
  readonly result: 'passed' | 'failed';
  readonly commit: string;
  readonly seconds: number;
}

export const recordPath = 'test/record.tsv';
const heading = `file (version ${version})\tresult\tcommit\tseconds`;

export const keyOf = ({ path, onPostgresql }: Pick<TestFile, 'path' | 'onPostgresql'>): string =>
  onPostgresql ? `${path} on PostgreSQL` : path;

/** The record of another version counts as empty. */
export function parseRecord(text: string): Map<string, Entry> {
  const [first, ...lines] = text.trimEnd().split(/\r?\n/);
  const entries = (first === heading ? lines : []).map((line): [string, Entry] => {
    const [key = '', result, commit = '', seconds] = line.split('\t');
    return [
      key,
      { result: result === 'passed' ? result : 'failed', commit, seconds: Number(seconds) },
    ];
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
    return entry ? [key, entry.result, entry.commit, entry.seconds.toFixed(1)].join('\t') : [];
  });
  return `${[heading, ...lines].join('\n')}\n`;
}

export function readRecord(): Map<string, Entry> {
  const file = join(root, recordPath);
  return parseRecord(fs.existsSync(file) ? fs.readFileSync(file, 'utf8') : '');
}

/** Reads the file again, because another run may have added to it. */
export function addToRecord(added: ReadonlyMap<string, Entry>, files: readonly TestFile[]): void {
  const [file, draft] = [join(root, recordPath), join(root, `${recordPath}.${process.pid}.log`)];
  fs.writeFileSync(draft, renderRecord(new Map([...readRecord(), ...added]), files));
  fs.renameSync(draft, file);
}

export const withoutPass = (files: readonly TestFile[], record = readRecord()): TestFile[] =>
  files.filter((file) => record.get(keyOf(file))?.result !== 'passed');
