import { expect, test } from 'vitest';
import type { ListedBackup } from '#block-gateway/backups';
import { withCode } from '#common/testing/failures';
import { findBackups, getBackup, planBackupPruning } from './choose-backups.ts';

const dayUs = 86_400e6;
const backup = (id: string, day: number, more: Partial<ListedBackup> = {}): ListedBackup => ({
  backup: id,
  id,
  volume: 'v',
  volumeName: 'db',
  state: 'complete',
  createdUs: (100 + day) * dayUs,
  ...more,
});

test('a retention keeps its periods, the newest, what those need, and what it cannot read', () => {
  const listed = [
    backup('a', 0),
    backup('b', 1),
    backup('c', 2, { needs: ['b'] }),
    backup('d', 2.5),
    backup('e', 3),
    backup('f', 4, { state: 'damaged' }),
    backup('g', 5, { state: 'unfinished' }),
  ];
  const plan = (keep: object) => planBackupPruning(listed, keep, 200 * dayUs).join('');
  const rules = [{ keepLast: 1 }, { keep: 'daily=2' }, { keep: 'daily=2', keepLast: 2 }];
  expect(rules.map(plan)).toEqual(['abcd', 'ad', 'a']);
  expect(plan({ keepLast: 2 })).toBe('abc');
  for (const none of [{}, { keep: 'daily=0' }])
    expect(() => plan(none)).toThrow(withCode('bad-arguments'));
});

test('a backup with damaged data displaces no sound one', () => {
  /** Capitals are damaged. */
  const plan = (series: string, keep: object) => {
    const listed = [...series].map((id, day) =>
      backup(id, day, id < 'a' ? { hasDamage: true } : {}),
    );
    return planBackupPruning(listed, keep, 200 * dayUs).join('');
  };
  for (const keep of [{ keepLast: 2 }, { keep: 'daily=2' }]) {
    const plans = ['abcDEF', 'aBcDe', 'ABC', 'Abc'].map((series) => plan(series, keep));
    expect(plans).toEqual(['a', 'aB', '', 'A']);
  }
});

test('a backup is named by IDs or names, and never guessed', async () => {
  const listed = [
    backup('a', 0, { name: 'first' }),
    backup('b', 1, { name: 'nightly' }),
    backup('c', 2, { name: 'nightly', volumeName: 'renamed' }),
    backup('d', 3, { state: 'unfinished' }),
    backup('e', 0, { volume: 'w', volumeName: 'renamed' }),
  ];
  const get = async (given: string, isExact = false) =>
    (await getBackup({ list: async () => listed }, { folder: '/' }, { given, isExact })).id;
  expect([await get('db'), await get('db/first'), await get('v/d', true)]).toEqual(['c', 'a', 'd']);
  await expect(get('db', true)).rejects.toThrow(withCode('bad-backup'));
  await expect(get('v/nightly')).rejects.toThrow(withCode('bad-backup'));
  await expect(get('renamed')).rejects.toThrow(withCode('volume-name-ambiguous'));
  await expect(get('v/d')).rejects.toThrow(withCode('backup-missing'));
});

test('a prefix finds one backup, no name finds all, and none is an error', async () => {
  const both = [backup('a', 0), backup('b', 1, { volume: 'w' })];
  const find = (given?: string, listed = both) =>
    findBackups({ list: async () => listed }, { folder: '/' }, given);
  expect([await find('b'), await find()]).toEqual([both.slice(1), both]);
  await expect(find('c')).rejects.toThrow(withCode('backup-missing', 'no backup of c'));
  await expect(find(undefined, [])).rejects.toThrow(withCode('backup-missing', 'no backups.'));
});

test("a volume's name cannot stand in for another volume's backup", async () => {
  const list = async () => [
    backup('a', 0, { name: 'first' }),
    backup('b', 1, { volume: 'w', volumeName: 'db/first' }),
  ];
  await expect(
    getBackup({ list }, { folder: '/' }, { given: 'db/first', isExact: false }),
  ).rejects.toThrow(withCode('volume-name-ambiguous'));
});

test("a volume stands for the newer of its own last backup and Cinder's", async () => {
  const get = async (...listed: ListedBackup[]) => {
    const choice = { given: 'db', isExact: false };
    return (await getBackup({ list: async () => listed }, { folder: '/' }, choice)).id;
  };
  expect(await get(backup('v/a', 2), backup('volume_v/b', 1))).toBe('v/a');
  expect(await get(backup('volume_v/b', 2), backup('v/a', 1))).toBe('volume_v/b');
  const { createdUs: _, ...damaged } = backup('v/a', 0, { state: 'damaged' });
  expect(await get(damaged, backup('volume_v/b', 1))).toBe('v/a');
});
