import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { expect, test, vi } from 'vitest';
import { parseTarget } from '../target.ts';
import { openApiBench } from './api-bench.ts';

test('counts only correct responses, and skips services that the catalog does not list', async () => {
  let requests = 0;
  const server = createServer((request, response) => {
    const endpoints = [{ interface: 'public', url: `http://${request.headers.host}` }];
    response.setHeader('x-subject-token', 't');
    if (request.method === 'POST')
      return response.end(JSON.stringify({ token: { catalog: [{ type: 'image', endpoints }] } }));
    const number = requests++;
    if (number === 20) vi.advanceTimersByTime(1000);
    response.statusCode = number === 1 ? 503 : 200;
    return response.end(number === 2 ? '{}' : '{"images": [1, 2]}');
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  try {
    const { port } = server.address() as AddressInfo;
    const target = parseTarget(`keystone+http://u:p@127.0.0.1:${port}/v3?project=p`);
    const runs = await openApiBench(target, { duration: 1, warmUp: 0, concurrency: 4 });
    expect(runs).toHaveLength(3);
    // The run lasts until the server has seen twenty requests.
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
    const row = await runs[2]?.(1);
    expect(row?.workload).toBe('list images (2) ×4');
    expect(row?.error_kinds).toEqual({ 'status 503': 1, 'wrong body': 1 });
    expect(row?.total.count).toBeGreaterThan(0);
    expect(row?.total.count).toBeLessThanOrEqual(requests - 3);
  } finally {
    vi.useRealTimers();
    server.closeAllConnections();
    server.close();
  }
});
