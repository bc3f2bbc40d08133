/** A store whose LevelDB runs in a real index process. */
import * as fs from 'node:fs';
import * as os from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { silentLogger, systemClock, systemDisk } from '#common';
import { until } from '#common/testing/until';
import { IndexProcesses } from '#server/workers/indexes/index-processes';
import { levelIndex } from '../../storage-node/index/level-index.ts';

function pidsOf(socket: string): number[] {
  const children = fs.readFileSync(`/proc/self/task/${process.pid}/children`, 'utf8').split(' ');
  const isOurs = (pid: string) => fs.readFileSync(`/proc/${pid}/cmdline`, 'utf8').includes(socket);
  return children.filter((pid) => pid !== '' && isOurs(pid)).map(Number);
}

function setUp() {
  const root = fs.mkdtempSync(join(os.tmpdir(), 'pileus-index-'));
  const socket = join(root, 'socket');
  const kill = () => pidsOf(socket).map((pid) => process.kill(pid, 'SIGKILL'));
  onTestFinished(() => {
    kill();
    fs.rmSync(root, { recursive: true });
  });
  const processes = new IndexProcesses({
    socketOf: () => socket,
    clock: systemClock,
    log: silentLogger,
  });
  const damage: string[] = [];
  const open = (name: string) =>
    levelIndex(systemDisk, join(root, name), {
      cacheBytes: 1e6,
      writeBufferBytes: 1e6,
      onDamage: (reason) => damage.push(reason),
      site: {
        locate: async (path) => path,
        processOf: async (folder) => () => processes.ensure('disk', folder),
        watch: (call) => call,
      },
    }).open();
  return { root, socket, kill, open, damage };
}

test('the stores of a disk share one process, which accepts any text and stays in its folder', async () => {
  const { root, socket, open } = setUp();
  const [index, other] = await Promise.all([open('a'), open('b')]);
  expect(pidsOf(socket)).toHaveLength(1);
  await expect(open('a')).rejects.toMatchObject({ code: 'device-in-use' });

  const entries = Array.from({ length: 3000 }, (_, at) => {
    return [`r${1000 + at}\u0000\n"é😀`, `\n\u0001${'ü'.repeat(200)}${at}`] as const;
  });
  await index.apply(new Map([...entries, ['empty', '']]));
  const scanning = index.scan({ from: 'r', until: 's', limit: 5000 }, 'empty');
  await index.apply(new Map([['empty', undefined]]).set(entries[0]?.[0] ?? '', undefined));
  expect(await scanning).toEqual({ entries, beside: '', cut: false });
  const [key = '', value] = entries[7] ?? [];
  expect(await index.lookUp([key, 'empty'])).toEqual([value, undefined]);
  expect(await other.lookUp([key])).toEqual([undefined]);

  // Another disk takes the path.
  fs.renameSync(join(root, 'a'), join(root, 'old'));
  fs.mkdirSync(join(root, 'a'));
  await index.flush();
  expect(fs.readdirSync(join(root, 'a'))).toEqual([]);
  await Promise.all([index.close(), other.close()]);
});

test('an index reopens after its process crashes, unless it has lost batches', async () => {
  const { root, kill, open, damage } = setUp();
  const [whole, short] = await Promise.all([open('whole'), open('short')]);
  for (const index of [whole, short]) await index.apply(new Map([['n01', 'link']]));
  for (const name of fs.readdirSync(join(root, 'short')))
    if (name.endsWith('.log')) fs.truncateSync(join(root, 'short', name));
  kill();
  await expect(whole.lookUp(['n01'])).rejects.toMatchObject({ kind: 'unreachable' });
  const outcome = (index: typeof whole) =>
    index.lookUp(['n01']).then(String, (error) => error.code);
  await until(async () => (await outcome(whole)) === 'link');
  await until(async () => (await outcome(short)) === 'index-corrupt');
  expect(damage[0]).toBe('recent batches were lost');
  await Promise.all([whole.close(), short.close()]);
});
