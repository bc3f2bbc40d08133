import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import { diskContract } from './disk.contract.ts';
import { systemDisk } from './disk.ts';
import { MemoryDisk } from './memory-disk.ts';
import { seededRandom } from './random.ts';
import { prepareCollector } from './system/idle-memory.ts';
import { until } from './testing/until.ts';

const scratch = fs.mkdtempSync(join(tmpdir(), 'pileus-disk-'));
afterAll(() => fs.rmSync(scratch, { recursive: true }));

let count = 0;
diskContract('system', async () => {
  const folder = join(scratch, String(count++));
  await systemDisk.makeDirectory(folder);
  return { disk: systemDisk, folder };
});

/** ext4, XFS and Btrfs; others may refuse to read without waiting. */
const readsCached = [0xef53, 0x58465342, 0x9123683e].includes(fs.statfsSync(scratch).type);

test('what was just written is read from the page cache', async () => {
  const file = await systemDisk.open(join(scratch, 'cached'), 'create');
  await file.write([Buffer.alloc(100_000, 'cached')], 0);
  const target = Buffer.alloc(90_000);
  const count = file.readCached(target, 6);
  expect(readsCached ? [90_000] : [0, 90_000]).toContain(count);
  expect(target.subarray(0, count).equals(Buffer.alloc(count, 'cached'))).toBe(true);
  await file.close();
});

test('a file that is dropped while open is closed, and the process continues', async () => {
  const path = join(scratch, 'dropped');
  const isOpen = () =>
    fs
      .readdirSync('/proc/self/fd')
      .map((fd) => fs.statSync(`/proc/self/fd/${fd}`, { throwIfNoEntry: false }))
      .some((open) => open?.isFile() && open.ino === fs.statSync(path).ino);
  const warn = vi.spyOn(process, 'emitWarning').mockReturnValue();
  onTestFinished(() => warn.mockRestore());
  await systemDisk.open(path, 'create').then(() => expect(isOpen()).toBe(true));
  await until(() => {
    prepareCollector()();
    expect(isOpen()).toBe(false);
  });
  expect(warn.mock.calls).toEqual([[expect.stringContaining(path)]]);
});

test('makeDirectory syncs the entry of a directory that already exists', async () => {
  const path = join(scratch, 'one', 'two', 'three');
  const synced = vi.spyOn(systemDisk, 'syncDirectory');
  const during = async (): Promise<string[]> => {
    synced.mockClear();
    await systemDisk.makeDirectory(path);
    return synced.mock.calls.map(([folder]) => folder.slice(scratch.length));
  };
  expect(await during()).toEqual([expect.anything(), '', '/one', '/one/two']);
  expect(await during()).toEqual(['/one/two']);
  // Simulates a process that died between creating `two` and syncing its entry.
  fs.rmdirSync(path);
  expect(await during()).toEqual(['/one', '/one/two']);
  synced.mockRestore();
  fs.writeFileSync(join(scratch, 'file'), '');
  await expect(systemDisk.makeDirectory(join(scratch, 'file'))).rejects.toMatchObject({
    code: 'file-exists',
  });
});
test('syncing a file or a directory issues the system call', async () => {
  const file = await systemDisk.open(join(scratch, 'synced'), 'create');
  const handle = await fs.promises.open(scratch, 'r');
  await handle.close();
  const type: fs.promises.FileHandle = Object.getPrototypeOf(handle);
  const [ofFile, ofDirectory] = [vi.spyOn(type, 'datasync'), vi.spyOn(type, 'sync')];
  const calls = () => [ofFile.mock.calls.length, ofDirectory.mock.calls.length];
  await file.sync();
  expect(calls()).toEqual([1, 0]);
  await systemDisk.syncDirectory(scratch);
  expect(calls()).toEqual([1, 1]);
  for (const spy of [ofFile, ofDirectory]) spy.mockRestore();
  await file.close();
});
test('writeSynced uses a descriptor with synchronous writes', async () => {
  const path = join(scratch, 'synced-write');
  const file = await systemDisk.open(path, 'create');
  const isSynced = (): boolean =>
    fs.readdirSync('/proc/self/fd').some((descriptor) => {
      const link = `/proc/self/fd/${descriptor}`;
      // The descriptor that listed the folder is closed by now.
      if (!fs.existsSync(link) || fs.readlinkSync(link) !== fs.realpathSync(path)) return false;
      const [, flags = ''] =
        /flags:\s+(\d+)/.exec(fs.readFileSync(`/proc/self/fdinfo/${descriptor}`, 'utf8')) ?? [];
      return (Number.parseInt(flags, 8) & fs.constants.O_DSYNC) !== 0;
    });
  const writing = file.writeSynced([Buffer.from('safe')], 0);
  expect(isSynced()).toBe(true);
  await writing;
  await file.close();
  expect(isSynced()).toBe(false);
});
diskContract('memory', async () => {
  const disk = new MemoryDisk();
  await disk.makeDirectory('/d');
  return { disk, folder: '/d' };
});

describe('a crash of MemoryDisk', () => {
  test('keeps a synced write, but not necessarily earlier writes', async () => {
    const seen = new Set<string>();
    for (let seed = 0; seed < 20; seed++) {
      const disk = new MemoryDisk();
      const file = await disk.open('/f', 'create');
      await disk.syncDirectory('/');
      await file.write([Buffer.from('aaaa')], 0);
      await file.writeSynced([Buffer.from('bb')], 2);
      const found = Buffer.alloc(4);
      await (await disk.crash(seededRandom(seed)).open('/f', 'read')).read(found, 0);
      seen.add(found.toString());
    }
    expect([...seen].sort()).toEqual(['\0\0bb', 'aabb']);
  });

  test('keeps synced data, and keeps, tears or loses each later write', async () => {
    const seen = new Set<string>();
    for (let seed = 0; seed < 200; seed++) {
      const disk = new MemoryDisk();
      await disk.makeDirectory('/d');
      const file = await disk.open('/d/f', 'create');
      await file.write([Buffer.alloc(1024, 'a')], 0);
      await file.sync();
      await disk.syncDirectory('/d');
      await file.write([Buffer.alloc(1024, 'b')], 1024);
      const after = disk.crash(seededRandom(seed));
      const survivor = await after.open('/d/f', 'read');
      const found = Buffer.alloc(4096);
      const size = await survivor.read(found, 0);
      expect(found.toString('latin1', 0, 1024)).toBe('a'.repeat(1024));
      expect(found.subarray(1024, size).every((byte) => byte === 0x62)).toBe(true);
      seen.add(String(size));
    }
    expect([...seen].sort()).toEqual(['1024', '1536', '2048']);
  });

  test('keeps any of the sectors of a direct write that was cut short', async () => {
    const seen = new Set<string>();
    for (let seed = 0; seed < 1000; seed++) {
      const disk = new MemoryDisk();
      const file = await disk.open('/f', 'create');
      await disk.syncDirectory('/');
      await file.writeSynced([Buffer.alloc(4096, 'a')], 0);
      await file.writeDirect([Buffer.alloc(8192, 'b')], 0);
      const found = Buffer.alloc(8192, '-');
      await (await disk.crash(seededRandom(seed)).open('/f', 'read')).read(found, 0);
      seen.add([0, 512, 8191].map((at) => found.toString('latin1', at, at + 1)).join(''));
    }
    expect([...seen]).toEqual(expect.arrayContaining(['aa-', 'ab-', 'ba\0', 'aab', 'bbb']));
  });

  test('may lose a file whose directory was not synced', async () => {
    const outcomes = new Set<boolean>();
    for (let seed = 0; seed < 50; seed++) {
      const disk = new MemoryDisk();
      await disk.makeDirectory('/d');
      const file = await disk.open('/d/f', 'create');
      await file.sync();
      outcomes.add(await disk.crash(seededRandom(seed)).exists('/d/f'));
    }
    expect(outcomes).toEqual(new Set([true, false]));
  });

  test('injects the configured faults', async () => {
    const disk = new MemoryDisk();
    await disk.makeDirectory('/d');
    disk.faults.capacityBytes = 1000;
    const file = await disk.open('/d/f', 'create');
    await expect(file.write([Buffer.alloc(1001)], 0)).rejects.toMatchObject({
      kind: 'busy',
      code: 'disk-full',
    });
  });
});
