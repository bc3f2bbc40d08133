/** Corrupt files of the data folder are restored, and edited files are left alone. */
import * as fs from 'node:fs';
import * as os from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { seededRandom, systemFiles } from '#common';
import { systemError } from '#common/errno';
import { dataFolder, writeIfChanged } from './data-folder.ts';
import { restoredFiles, scrubDeviceFiles, scrubFiles } from './file-copies.ts';

const files = {
  'pileus.json': '{"formatVersion": 1}\n',
  'ring/map.json': '{"epoch": 12}\n',
  'ring/devices-in-use': 'd1 abcdef\n',
  'secrets/salt': '0123456789abcdef\n',
  'replicator/repair': '17',
  'devices/d1/device.json': '{"device": "00ff"}\n',
};

/** Like bit rot, this leaves the modification time unchanged. */
function flip(path: string, at: number, bit: number): void {
  const { atime, mtime } = fs.statSync(path);
  const bytes = fs.readFileSync(path);
  bytes[at] = (bytes[at] ?? 0) ^ (1 << bit);
  fs.writeFileSync(path, bytes);
  fs.utimesSync(path, atime, mtime);
}

test('a flipped byte in any small file is repaired and reported', async () => {
  const root = fs.mkdtempSync(join(os.tmpdir(), 'pileus-kept-'));
  try {
    const folder = dataFolder(root);
    const keepAll = async () => [...scrubFiles(folder), ...(await scrubDeviceFiles(folder))];
    for (const [name, text] of Object.entries(files)) {
      fs.mkdirSync(join(root, name, '..'), { recursive: true });
      fs.writeFileSync(join(root, name), text);
      // Whole seconds, so that the test can restore the time exactly.
      fs.utimesSync(join(root, name), 1_700_000_000, 1_700_000_000);
    }
    expect(await keepAll()).toEqual([]);
    const random = seededRandom(3);
    for (const [name, text] of Object.entries(files)) {
      flip(join(root, name), random.below(text.length), random.below(8));
      expect(await keepAll()).toEqual([name]);
      expect(fs.readFileSync(join(root, name), 'utf8')).toBe(text);
      expect(restoredFiles(folder).at(-1)).toMatch(new RegExp(`^\\S+ ${name}$`));
      fs.utimesSync(join(root, name), 1_700_000_000, 1_700_000_000);
      expect(await keepAll()).toEqual([]);
    }
    const copy = join(root, 'kept', 'files', 'ring/map.json');
    flip(copy, 40, 2);
    expect(await keepAll()).toEqual([]);
    fs.writeFileSync(join(root, 'ring/map.json'), '{"epoch": 13}\n');
    expect(await keepAll()).toEqual([]);
    expect(fs.readFileSync(join(root, 'ring/map.json'), 'utf8')).toBe('{"epoch": 13}\n');
  } finally {
    fs.rmSync(root, { recursive: true });
  }
});

test('a file that is written twice within one timestamp tick keeps its last content', () => {
  const root = fs.mkdtempSync(join(os.tmpdir(), 'pileus-kept-'));
  try {
    fs.mkdirSync(join(root, 'ring'));
    const path = join(root, 'ring/map.json');
    const now = new Date();
    for (const epoch of [12, 13]) {
      fs.writeFileSync(path, `{"epoch": ${epoch}}\n`);
      fs.utimesSync(path, now, now);
      expect(scrubFiles(dataFolder(root))).toEqual([]);
    }
    expect(fs.readFileSync(path, 'utf8')).toBe('{"epoch": 13}\n');
  } finally {
    fs.rmSync(root, { recursive: true });
  }
});

test('a file with a zeroed sector is restored, whatever its modification time', () => {
  using root = fs.mkdtempDisposableSync(join(os.tmpdir(), 'pileus-kept-'));
  const texts = { 'pileus.json': '{}\n', 'settings.yaml': '# a comment\n'.repeat(100) };
  for (const [name, text] of Object.entries(texts)) {
    fs.writeFileSync(join(root.path, name), text);
    fs.utimesSync(join(root.path, name), 1_700_000_000, 1_700_000_000);
  }
  const folder = dataFolder(root.path);
  scrubFiles(folder);
  fs.writeFileSync(folder.path('pileus.json'), Buffer.alloc(4096));
  fs.writeFileSync(
    folder.path('settings.yaml'),
    Buffer.from(texts['settings.yaml']).fill(0, 512, 1024),
  );
  expect(scrubFiles(folder)).toEqual(Object.keys(texts));
  for (const [name, text] of Object.entries(texts))
    expect(fs.readFileSync(folder.path(name), 'utf8')).toBe(text);
  fs.rmSync(folder.path('settings.yaml'));
  scrubFiles(folder);
  expect(fs.readdirSync(folder.path('kept', 'files'))).toEqual(['pileus.json']);
});

test('a file with a bad sector is restored, and so is a copy with one', () => {
  using temporary = fs.mkdtempDisposableSync(join(os.tmpdir(), 'pileus-kept-'));
  const real = dataFolder(temporary.path);
  let badFile: number | undefined;
  const readFileSync = (...[file, options]: Parameters<typeof fs.readFileSync>) => {
    const { ino } = typeof file === 'number' ? fs.fstatSync(file) : fs.statSync(file);
    if (ino === badFile) throw systemError('EIO', 'read', String(file));
    return fs.readFileSync(file, options);
  };
  const folder = { ...real, files: Object.assign({ ...systemFiles }, { readFileSync }) };
  const write = (text: string, timeS: number) => {
    fs.writeFileSync(real.path('pileus.json'), text);
    fs.utimesSync(real.path('pileus.json'), timeS, timeS);
  };
  const scrubWithBad = (name: string) => {
    // The open file keeps its inode from being reused.
    const file = fs.openSync(real.path(name), 'r');
    badFile = fs.fstatSync(file).ino;
    const restored = scrubFiles(folder);
    const isReplaced = fs.statSync(real.path(name)).ino !== badFile;
    badFile = undefined;
    fs.closeSync(file);
    return { restored, isReplaced, text: fs.readFileSync(real.path('pileus.json'), 'utf8') };
  };
  write('first', 1_700_000_000);
  const kept = { restored: [], isReplaced: false };
  expect(scrubWithBad('pileus.json'), 'without a copy').toEqual({ ...kept, text: 'first' });
  expect(scrubFiles(folder)).toEqual([]);
  const replaced = { restored: [], isReplaced: true, text: 'first' };
  expect(scrubWithBad('kept/files/pileus.json')).toEqual(replaced);
  expect(scrubWithBad('pileus.json')).toEqual({ ...replaced, restored: ['pileus.json'] });
  write('second', 1_700_000_001);
  expect(scrubWithBad('pileus.json'), 'with an older copy').toEqual({ ...kept, text: 'second' });
  write('just before a stop', Date.now() / 1000);
  scrubFiles(folder, { isStopping: true });
  write('moved in', 1_700_000_002);
  expect(scrubWithBad('pileus.json'), 'with an old time').toEqual({ ...kept, text: 'moved in' });
  badFile = fs.statSync(real.path('pileus.json')).ino;
  writeIfChanged(folder.files, real.path('pileus.json'), 'third');
  expect(fs.readFileSync(real.path('pileus.json'), 'utf8')).toBe('third');
});
