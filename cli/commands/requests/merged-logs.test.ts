import { expect, test } from 'vitest';
import { Failure } from '#common';
import type { RequestRecord } from '#proxy';
import { type FoundRequest, MergedLogs, type RequestLogs } from './merged-logs.ts';
import { renderCoverage, renderRequest } from './request-text.ts';

const recordAt = (second: number): RequestRecord => ({
  ...{ time: new Date(second * 1000).toISOString(), id: String(second), api: 's3', status: 200 },
  ...{ method: 'GET', action: 'GetObject', user: 'ann', user_id: '', project: 'a', project_id: '' },
  ...{ key: '', address: '', account: '', bucket: 'b', object: 'x\u001b[2J\ny', device: '' },
  ...{ received_bytes: 0, sent_bytes: 0, total_ms: 1, response_ms: 1 },
  ...{ client_ms: 0, queue_ms: 0, device_ms: 0 },
});

/** Pages of two records. A machine without a list does not answer. */
const logsOf = (seconds: Record<string, number[] | undefined>): RequestLogs => ({
  machines: Object.keys(seconds),
  others: async () => Object.keys(seconds).slice(1),
  search: async (machine, { stream, from, isBackward, filter: { sinceMs = 0 } }) => {
    const all = stream === 'authenticated' ? seconds[machine] : [];
    if (all === undefined) throw new Failure('unreachable', 'member-unreachable', 'it is down');
    const at = from?.offset ?? (isBackward ? all.length : 0);
    const to = isBackward ? Math.max(0, at - 2) : Math.min(all.length, at + 2);
    return {
      records: all
        .slice(Math.min(at, to), Math.max(at, to))
        .filter((second) => second * 1000 >= sinceMs)
        .map(recordAt),
      next: { file: 0, offset: to },
      end: { file: 0, offset: all.length },
      isLast: to === (isBackward ? 0 : all.length),
      oldestMs: all[0] && all[0] * 1000,
      dropped: 0,
    };
  },
});

const idsOf = (found: readonly FoundRequest[]) => found.map(({ id }) => Number(id));

async function rest(logs: MergedLogs): Promise<number[]> {
  const ids: number[] = [];
  for await (const found of logs.onward()) ids.push(...idsOf(found));
  return ids;
}

test('the machines merge in order of time, and one that is silent is named', async () => {
  const logs = new MergedLogs(logsOf({ a: [1, 2, 3, 4, 9], b: [5, 6, 7, 8], c: undefined }), {});
  expect(await rest(logs)).toEqual([1, 2, 3, 4, 5, 6, 7, 8, 9]);
  expect(renderCoverage(logs.sources)).toEqual([
    'The log of a reaches back to 1970-01-01T00:00:01.000Z (authenticated).',
    'The log of b reaches back to 1970-01-01T00:00:05.000Z (authenticated).',
    'The requests to c are missing: it is down',
  ]);
});

test('following continues after the last matches, without a gap or a repeat', async () => {
  const seconds = { a: [1, 3, 5, 7], b: [2, 4, 6] };
  const logs = new MergedLogs(logsOf(seconds), {});
  expect(idsOf(await logs.last(3))).toEqual([5, 6, 7]);
  seconds.b.push(8);
  expect(await rest(logs)).toEqual([8]);
  expect(await rest(logs)).toEqual([]);
});

test('following includes members that return or join, without their older requests', async () => {
  const seconds: Record<string, number[] | undefined> = { a: [3], b: undefined };
  const logs = new MergedLogs(logsOf(seconds), {});
  expect(idsOf(await logs.last(3, 4_000))).toEqual([3]);
  Object.assign(seconds, { b: [1, 2, 5], c: [6] });
  await logs.addNewMachines();
  expect(await rest(logs)).toEqual([5, 6]);
});

test("an object's name is printed as text", () => {
  expect(renderRequest({ ...recordAt(1), machine: '' })).toContain('b/x\\u001b[2J\\ny');
});
