/** The contract tests of `Disk`, for both the real and the in-memory implementation. */
import { describe, expect, test } from 'vitest';
import { type Disk, directBlockBytes, joinPath, readWhole, replaceWhole } from './disk.ts';
import { alignedPool } from './memory/aligned-pool.ts';

export function diskContract(
  name: string,
  make: () => Promise<{ disk: Disk; folder: string }>,
): void {
  describe(`${name} disk`, () => {
    test('writes chunks and reads them back, also past the end of the file', async () => {
      const { disk, folder } = await make();
      const file = await disk.open(joinPath(folder, 'a'), 'create');
      await file.write([Buffer.from('hello '), Buffer.from(''), Buffer.from('world')], 3);
      await file.sync();
      expect(await file.size()).toBe(14);
      const target = Buffer.alloc(20, 0xff);
      expect(await file.read(target, 0)).toBe(14);
      expect(target.toString('latin1', 0, 14)).toBe('\0\0\0hello world');
      expect(file.readNow(target, 9)).toBe(5);
      expect(file.readNow(target, 14)).toBe(0);
      await file.truncate(4);
      expect(await file.size()).toBe(4);
      await file.close();
      await expect(file.write([Buffer.from('x')], 0)).rejects.toMatchObject({ kind: 'closed' });
    });

    test('a direct write returns the number of bytes that it could write', async () => {
      const { disk, folder } = await make();
      const file = await disk.open(joinPath(folder, 'direct'), 'create');
      const pieces = ['a', 'b'].map((letter) => Buffer.alloc(directBlockBytes, letter));
      const written = await file.writeDirect(pieces, directBlockBytes);
      const whole = Buffer.concat(pieces);
      const actual = Buffer.alloc(written);
      expect(await file.read(actual, directBlockBytes)).toBe(written);
      expect(actual.equals(whole.subarray(0, written))).toBe(true);
      expect(await file.writeDirect([Buffer.from('odd')], 0)).toBe(0);
      await file.close();
    });

    test('a hole reads as zeroes and keeps the size, and a refused one changes nothing', async () => {
      const { disk, folder } = await make();
      const file = await disk.open(joinPath(folder, 'hole'), 'create');
      const content = Buffer.alloc(3 * directBlockBytes, 'h');
      await file.write([Buffer.from(content)], 0);
      if (await file.punchHole(directBlockBytes, directBlockBytes))
        content.fill(0, directBlockBytes, 2 * directBlockBytes);
      const actual = Buffer.alloc(content.length + 1);
      expect(actual.subarray(0, await file.read(actual, 0)).equals(content)).toBe(true);
      await file.close();
    });

    test('allocating changes no byte and no size', async () => {
      const { disk, folder } = await make();
      const file = await disk.open(joinPath(folder, 'allocated'), 'create');
      await file.write([Buffer.from('kept')], 0);
      await file.allocate?.(0, 4 * directBlockBytes);
      const actual = Buffer.alloc(8);
      expect(actual.toString('utf8', 0, await file.read(actual, 0))).toBe('kept');
      await file.close();
    });

    test('a direct read returns buffered and direct writes, aligned or not', async () => {
      const { disk, folder } = await make();
      const file = await disk.open(joinPath(folder, 'both'), 'create');
      const memory = alignedPool.take(3 * directBlockBytes).fill('d');
      expect([0, memory.length]).toContain(await file.writeDirect([memory], 0, { isSynced: true }));
      const content = Buffer.alloc(memory.length + 5, 'buffered');
      await file.write([content], 0);
      for (const position of [0, 3, directBlockBytes]) {
        const got = await file.read(memory, position, { isDirect: true });
        expect(memory.subarray(0, got)).toEqual(content.subarray(position).subarray(0, 12_288));
      }
      await file.close();
    });

    test('a synced write can be read back, also through readCached', async () => {
      const { disk, folder } = await make();
      const file = await disk.open(joinPath(folder, 'synced'), 'create');
      await file.writeSynced([Buffer.from('hello '), Buffer.from('world')], 2);
      const target = Buffer.alloc(30, '.');
      const got = file.readCached(target.subarray(1, 21), 2);
      expect(target.toString()).toBe(`.${'hello world'.slice(0, got)}`.padEnd(30, '.'));
      expect(await file.read(target, 2)).toBe(11);
      expect(target.toString('latin1', 0, 11)).toBe('hello world');
      expect(file.readCached(target, 13)).toBe(0);
      await file.close();
      await expect(file.writeSynced([target], 0)).rejects.toMatchObject({ kind: 'closed' });
    });

    test('reports missing and existing files with the right failure', async () => {
      const { disk, folder } = await make();
      await expect(disk.open(joinPath(folder, 'none'), 'write')).rejects.toMatchObject({
        kind: 'missing',
      });
      await (await disk.open(joinPath(folder, 'one'), 'create')).close();
      await expect(disk.open(joinPath(folder, 'one'), 'create')).rejects.toMatchObject({
        kind: 'conflict',
      });
      await expect(disk.open(joinPath(folder, 'no', 'where'), 'create')).rejects.toMatchObject({
        kind: 'missing',
      });
      await expect(disk.list(joinPath(folder, 'none'))).rejects.toMatchObject({ kind: 'missing' });
      expect(await disk.exists(joinPath(folder, 'one'))).toBe(true);
      expect(await disk.exists(joinPath(folder, 'two'))).toBe(false);
    });

    test('lists, renames, removes, replaces', async () => {
      const { disk, folder } = await make();
      await disk.makeDirectory(joinPath(folder, 'x', 'y'));
      await replaceWhole(disk, joinPath(folder, 'x', 'f'), Buffer.from('1'));
      await replaceWhole(disk, joinPath(folder, 'x', 'f'), Buffer.from('22'));
      expect((await readWhole(disk, joinPath(folder, 'x', 'f'), 10)).toString()).toBe('22');
      await expect(readWhole(disk, joinPath(folder, 'x', 'f'), 1)).rejects.toMatchObject({
        code: 'file-too-large',
      });
      const id = disk.identify(joinPath(folder, 'x', 'f'));
      await disk.rename(joinPath(folder, 'x', 'f'), joinPath(folder, 'x', 'g'));
      expect(['f', 'g', 'g/below'].map((name) => disk.identify(`${folder}/x/${name}`))).toEqual([
        undefined,
        id ?? 'an id',
        undefined,
      ]);
      expect(await disk.list(joinPath(folder, 'x'))).toEqual([
        { name: 'g', isDirectory: false },
        { name: 'y', isDirectory: true },
      ]);
      await disk.remove(joinPath(folder, 'x', 'g'));
      await disk.remove(joinPath(folder, 'x', 'g'));
      await disk.removeTree(joinPath(folder, 'x'));
      expect(await disk.list(folder)).toEqual([]);
      expect((await disk.space(folder)).totalBytes).toBeGreaterThan(0);
    });
  });
}
