import * as fs from 'node:fs';
import * as os from 'node:os';
import { dirname, join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { seededRandom, silentLogger } from '#common';
import { locateIndex } from './index-folder.ts';

function setUp() {
  const root = fs.mkdtempSync(join(os.tmpdir(), 'pileus-index-folder-'));
  onTestFinished(() => fs.rmSync(root, { recursive: true }));
  const [path, fast, faster] = [join(root, 'd0/index'), join(root, 'fast'), join(root, 'faster')];
  for (const folder of [path, fast, faster]) fs.mkdirSync(folder, { recursive: true });
  fs.writeFileSync(join(path, 'CURRENT'), 'content');
  const random = seededRandom(1);
  const locate = (indexFolder: string, name = 'd0-0-cluster') =>
    locateIndex(path, { indexFolder, name, random, log: silentLogger });
  const content = () => fs.readFileSync(join(path, 'CURRENT'), 'utf8');
  return { root, path, fast, faster, locate, content };
}

test('an index moves to the index folder, on to another, and back to its device', async () => {
  const { path, fast, faster, locate, content } = setUp();
  const first = await locate(fast);
  expect([dirname(first), content(), await locate(fast)]).toEqual([fast, 'content', first]);
  expect([dirname(await locate(faster)), content()]).toEqual([faster, 'content']);
  expect([await locate(''), content()]).toEqual([path, 'content']);
  const left = [fast, faster, dirname(path)].map((folder) => fs.readdirSync(folder));
  expect(left).toEqual([[], [], ['index']]);
  expect(fs.lstatSync(path).isDirectory()).toBe(true);
});

test("a replacement disk starts with an empty index, and only its predecessor's is deleted", async () => {
  const { path, fast, locate } = setUp();
  const old = await locate(fast);
  fs.mkdirSync(join(fast, 'd0-1-cluster.00'));
  fs.rmSync(path);
  expect(fs.readdirSync(await locate(fast))).toEqual([]);
  expect([fs.existsSync(old), fs.readdirSync(fast).length]).toEqual([false, 2]);
});

test('an index that was lost with the faster disk is never used again', async () => {
  const { root, fast, locate } = setUp();
  const old = await locate(fast);
  fs.renameSync(fast, join(root, 'unmounted'));
  await expect(locate(fast)).rejects.toMatchObject({ code: 'index-folder-missing' });
  fs.mkdirSync(fast);
  const rebuilt = await locate(fast);
  fs.rmSync(fast, { recursive: true });
  fs.renameSync(join(root, 'unmounted'), fast);
  const now = await locate(fast);
  expect(new Set([old, rebuilt, now]).size).toBe(3);
  expect(fs.readdirSync(now)).toEqual([]);
});

test('an interrupted move is completed or restarted', async () => {
  const { path, fast, locate, content } = setUp();
  const target = await locate(fast);
  // Between the two renames.
  fs.renameSync(path, `${path}.new`);
  fs.mkdirSync(`${path}.old`);
  expect([await locate(fast), content()]).toEqual([target, 'content']);
  // While copying back.
  fs.mkdirSync(`${path}.part`);
  fs.writeFileSync(join(`${path}.part`, 'CURRENT'), 'cont');
  expect([await locate(''), content()]).toEqual([path, 'content']);
  expect(fs.readdirSync(dirname(path))).toEqual(['index']);
});
