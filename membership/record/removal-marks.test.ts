import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { partial } from '#common/testing/partial';
import { dataFolder } from '../folder/data-folder.ts';
import { advanceRemovals } from '../tls/removal-rotation.ts';
import { findRotation, saveRotation } from '../tls/rotation-file.ts';
import type { ClusterRecord } from './cluster-record.ts';
import { removalMarksIn, withRemovalMark } from './removal-marks.ts';

function cluster() {
  const folder = dataFolder(fs.mkdtempSync(join(tmpdir(), 'pileus-removal-')));
  onTestFinished(() => fs.rmSync(folder.root, { recursive: true }));
  fs.mkdirSync(folder.path('secrets'));
  let record = partial<ClusterRecord>({ members: [{ id: 'a' }, { id: 'b' }], values: {} });
  const generation = () => findRotation(folder)?.generation ?? 0;
  const save = (number: number, phase: 'trust' | 'done') =>
    saveRotation(folder, { generation: number, phase, authorities: [], without: [] });
  const start = () => save(generation() + 1, 'trust');
  return {
    start,
    finish: () => save(generation(), 'done'),
    mark: (id: string, isMarked = true) => {
      record = withRemovalMark(record, id, isMarked);
    },
    leave: (id: string) => {
      record = { ...record, members: record.members.filter((one) => one.id !== id) };
    },
    /** Returns what it did. */
    advance: async () => {
      let done = 'nothing';
      await advanceRemovals({
        folder,
        marks: {
          list: () => removalMarksIn(record),
          set: async (key, rotation) => {
            const { [key]: _, ...values } = record.values;
            record = { ...record, values: rotation ? { ...values, [key]: rotation } : values };
          },
        },
        startRotation: async () => {
          start();
          done = 'rotation';
        },
        replaceCredentials: async () => {
          done = 'credentials';
        },
      });
      return done;
    },
  };
}

test('the CA is replaced once the member has left, and then the credentials', async () => {
  const { mark, leave, advance, finish } = cluster();
  mark('a');
  expect(await advance()).toBe('nothing');
  leave('a');
  expect([await advance(), await advance()]).toEqual(['rotation', 'nothing']);
  finish();
  expect([await advance(), await advance()]).toEqual(['credentials', 'nothing']);
});

test('a rotation that began while the member was there does not count', async () => {
  const { mark, leave, advance, start, finish } = cluster();
  start();
  mark('a');
  leave('a');
  expect(await advance()).toBe('nothing');
  finish();
  expect(await advance()).toBe('rotation');
  finish();
  expect(await advance()).toBe('credentials');
});

test('the secrets are kept if the last request to remove the member said so', async () => {
  const { mark, leave, advance } = cluster();
  mark('a');
  mark('a', false);
  leave('a');
  expect(await advance()).toBe('nothing');
});
