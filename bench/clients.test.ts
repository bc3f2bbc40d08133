/** The volume benchmark with fio, against qemu-nbd. */
// @needs images fio
import { type ChildProcess, spawn } from 'node:child_process';
import { existsSync, mkdtempSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { until } from '#common/testing/until';
import { measure } from './measure.ts';
import { volumePreset } from './presets.ts';
import { readResult } from './result.ts';

describe('volume bench', () => {
  let folder = '';
  let server: ChildProcess;
  let uri = '';
  beforeAll(async () => {
    folder = mkdtempSync(join(tmpdir(), 'bench-volume-'));
    const [disk, socket] = [join(folder, 'disk.raw'), join(folder, 'nbd.sock')];
    writeFileSync(disk, '');
    truncateSync(disk, 64 * 1024 ** 2);
    server = spawn('qemu-nbd', ['-t', '-e', '8', '-f', 'raw', '-x', 'vol', '-k', socket, disk], {
      stdio: 'inherit',
    });
    await until(() => existsSync(socket));
    uri = `nbd+unix:///vol?socket=${socket}`;
  });
  afterAll(() => {
    server.kill('SIGKILL');
    rmSync(folder, { recursive: true, force: true });
  });

  const options = {
    objects: () => [],
    rounds: 1,
    retries: 0,
    container: '',
    workers: 1,
    deletes: 0,
    keep: false,
    say: () => {},
    volumes: () => volumePreset('quick', { durationS: 1, warmUpS: 0, workers: 1 }, 32 * 1024 ** 2),
  };

  it('measures reads and flushed writes, and writes a result that can be read', async () => {
    const json = join(folder, 'result.json');
    const target = { kind: 'nbd' as const, name: 'qemu', uri, server: { pids: [server.pid ?? 0] } };
    const rows = await measure([target], { ...options, overwrite: true, json });
    expect(rows.map((row) => Object.keys(row.operations))).toEqual([['read'], ['write']]);
    for (const row of rows) {
      expect(row.total.ops_per_s).toBeGreaterThan(0);
      expect(row.total.latency_ms?.p99_9).toBeGreaterThan(0);
      expect(row.server_cpu_s).toBeTypeOf('number');
    }
    expect(readResult(json).rows).toEqual(rows);
  });

  it('refuses to write to a volume without confirmation, and reports an unreachable one', async () => {
    const target = { kind: 'nbd' as const, uri };
    await expect(
      measure([target], { ...options, overwrite: false, json: undefined }),
    ).rejects.toThrow(/--overwrite/);
    const unreachable = { kind: 'nbd' as const, uri: `${uri}.gone` };
    await expect(
      measure([unreachable], { ...options, overwrite: true, json: undefined }),
    ).rejects.toThrow(/fio failed/);
  });
});
