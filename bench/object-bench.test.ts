// @slow
import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { seededUnitRandom } from './bodies.ts';
import { Connection } from './connection.ts';
import { dialectOf } from './dialect.ts';
import { runLane, WrittenNames } from './lane.ts';
import { type MeasureOptions, measure } from './measure.ts';
import { readResult } from './result.ts';
import { openSession } from './session.ts';
import { newTally, type Tally } from './tally.ts';
import { parseTarget, type Target } from './target.ts';
import { type ObjectServer, startObjectServer } from './testing/object-server.ts';
import { type ObjectWorkload, parseMix } from './workload.ts';

function workload(mix: string, more: Partial<ObjectWorkload> = {}): ObjectWorkload {
  return {
    name: mix,
    mix: parseMix(mix),
    sizes: [
      { sizeBytes: 100, weight: 3 },
      { sizeBytes: 70_000, weight: 1 },
    ],
    concurrency: 6,
    durationS: 0.1,
    warmUpS: 0,
    listRows: 25,
    listed: { objects: mix.startsWith('list') ? 40 : 0, sizeBytes: 100 },
    workers: 1,
    verifyEvery: 5,
    population: 20,
    ...more,
  };
}

describe('object bench', () => {
  let server: ObjectServer;
  beforeEach(async () => {
    server = await startObjectServer();
  });
  afterEach(async () => await server.close());

  const swift = (): Target =>
    parseTarget(`swift+http://test:tester:testing@127.0.0.1:${server.port}/auth/v1.0`);
  const runAll = (target: Target, works: ObjectWorkload[], more: Partial<MeasureOptions> = {}) =>
    measure([target], {
      objects: () => works,
      volumes: () => [],
      rounds: 1,
      retries: 0,
      container: 'benchmark',
      workers: works[0]?.workers ?? 1,
      deletes: 40,
      keep: false,
      overwrite: false,
      json: undefined,
      say: () => {},
      ...more,
    });
  const run = async (target: Target, work: ObjectWorkload, more: Partial<MeasureOptions> = {}) => {
    const [row] = await runAll(target, [work], more);
    if (row === undefined) throw new Error('no row');
    return row;
  };

  const targets: [string, () => Target][] = [
    ['Swift with a v1 login', swift],
    [
      'Swift with a Keystone login',
      () => parseTarget(`keystone+http://u:secret@127.0.0.1:${server.port}/v3?project=p`),
    ],
    ['S3', () => parseTarget(`s3+http://access:secret@127.0.0.1:${server.port}`)],
  ];
  it.each(targets)(
    'runs each operation on %s, verifies bodies, and leaves nothing behind',
    async (name, target) => {
      const kinds = ['read', 'write', 'list', 'delete'];
      const workers = name === 'S3' ? 2 : 1;
      const rows = await runAll(
        target(),
        kinds.map((kind) => workload(`${kind}=1`, { workers })),
      );
      expect(rows.flatMap((row) => Object.keys(row.operations))).toEqual(kinds);
      expect(rows[0]?.verified).toBeGreaterThan(0);
      for (const { total, corrupt, operations } of rows) {
        expect([total.errors, corrupt]).toEqual([0, 0]);
        expect(Object.values(operations).map(({ count }) => count)).toEqual([total.count]);
        const latency = total.latency_ms;
        expect(latency?.p99).toBeGreaterThanOrEqual(latency?.p50 ?? Infinity);
        expect(latency?.max).toBeGreaterThanOrEqual(latency?.p99_9 ?? Infinity);
      }
      expect(server.objects.size).toBe(0);
      expect(server.containers.size).toBe(0);
    },
  );

  it('writes each row to the result file as soon as it is measured', async () => {
    const folder = mkdtempSync(join(tmpdir(), 'bench-rows-'));
    const json = join(folder, 'result.json');
    const kept: number[] = [];
    const say = (line: string) => {
      if (line.startsWith('round')) kept.push(existsSync(json) ? readResult(json).rows.length : 0);
    };
    await run(swift(), workload('read=1', { warmUpS: 0.02, population: 2 }), {
      rounds: 2,
      json,
      say,
    });
    expect(kept).toEqual([0, 1]);
    rmSync(folder, { recursive: true });
  });

  /** Runs `count` operations in one lane, on the objects that a read run left. */
  async function runOperations(work: ObjectWorkload, count: number): Promise<Tally> {
    const target = swift();
    if (target.kind === 'nbd') throw new Error('An object store was expected');
    await run(target, { ...work, mix: parseMix('read=1'), durationS: 0 }, { keep: true });
    const session = await openSession(target);
    const [connection, tally] = [new Connection(session.origin), newTally()];
    const dialect = dialectOf(session, 'benchmark');
    const names = new WrittenNames(0, []);
    const done = () =>
      Object.values(tally.operations).reduce((sum, one) => sum + one.count + one.errors, 0);
    const now = vi.spyOn(performance, 'now').mockImplementation(done);
    try {
      await runLane(
        { connection, dialect, workload: work, names, draw: seededUnitRandom(1), tally },
        count,
      );
    } finally {
      now.mockRestore();
      connection.close();
    }
    return tally;
  }

  it('follows the proportions of the mix', async () => {
    const mix = 'read=5,write=3,list=1,delete=1';
    const { operations, errors } = await runOperations(workload(mix), 500);
    expect([...errors]).toEqual([]);
    for (const [kind, share] of [
      ['read', 0.5],
      ['write', 0.3],
      ['list', 0.1],
      ['delete', 0.1],
    ] as const)
      expect(operations[kind].count / 500, kind).toBeCloseTo(share, 1);
  });

  it('runs one operation in each lane that starts after its time has passed', async () => {
    const row = await run(swift(), workload('list=1', { durationS: 0 }));
    expect(row.total).toMatchObject({ count: 6, errors: 0 });
  });

  it('detects changed and truncated bodies', async () => {
    server.spoil = (body) => {
      const changed = Buffer.from(body);
      changed[50] = ~(changed[50] ?? 0);
      return changed;
    };
    const changed = await run(swift(), workload('read=1', { verifyEvery: 1 }));
    expect(changed.total.count).toBe(0);
    expect(changed.corrupt).toBeGreaterThan(0);
    expect(changed.error_kinds['read wrong body']).toBe(changed.corrupt);
    server.spoil = (body) => body.subarray(1);
    const short = await run(swift(), workload('read=1'));
    expect(short.error_kinds['read wrong length']).toBe(short.corrupt);
  });

  it('detects acknowledged writes that were lost', async () => {
    server.objects.set = () => server.objects; // The server acknowledges writes without storing them.
    const row = await run(swift(), workload('write=1'));
    expect(row.total.errors).toBe(0);
    expect(row.total.count).toBeGreaterThan(0);
    expect(row.corrupt).toBeGreaterThan(0);
    expect(row.error_kinds['back: read status 404']).toBe(row.corrupt);
  });

  it('counts failed operations by status, and not as throughput', async () => {
    server.refuseWrites = 507;
    const row = await run(swift(), workload('write=1'));
    expect(row.total.count).toBe(0);
    expect(row.error_kinds['write status 507']).toBe(row.total.errors);
    expect(row.total.errors).toBeGreaterThan(0);
  });

  it('deletes each prepared object once and then stops', async () => {
    const row = await run(swift(), workload('delete=1', { durationS: 3600 }));
    expect(row.operations.delete?.count).toBe(40);
    expect(row.total.errors).toBe(0);
  });

  it("follows a listing through all of the server's pages", async () => {
    server.pageRowsMax = 10;
    const row = await run(swift(), workload('list=1'));
    expect(row.total.errors).toBe(0);
    // 25 rows come as pages of 10, 10 and 5.
    expect(row.total.count).toBeGreaterThan(0);
    expect(server.seen.get('GET')).toBeGreaterThanOrEqual(3 * row.total.count);
  });

  it('fails when the login is refused or the server is unreachable', async () => {
    const wrong = parseTarget(`swift+http://test:tester:wrong@127.0.0.1:${server.port}/auth/v1.0`);
    await expect(run(wrong, workload('read=1'))).rejects.toThrow(/refused/);
    const unreachable = parseTarget('swift+http://a:b:c@127.0.0.1:9/auth/v1.0');
    await expect(run(unreachable, workload('read=1'))).rejects.toThrow(/does not answer/);
  });
});
