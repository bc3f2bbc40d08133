/** The selection of rows, the checks of responses and the table of `bench features`. */
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { withCode } from '#common/testing/failures';
import { Client, type Expected } from './client.ts';
import { planRows } from './features.ts';
import { renderFeatures } from './report.ts';

test('a row runs for each size and number of clients, unless it fixes them', () => {
  const only = /^(PUT \d+ \w+|Command: --help)$/;
  const plan = planRows({ only, sizes: [100, 3072], counts: [1], clients: [1, 4] });
  expect(plan.map(({ name, clients }) => `${name} ×${clients}`)).toEqual([
    ...['PUT 100 B ×1', 'PUT 100 B ×4', 'PUT 3 KiB ×1', 'PUT 3 KiB ×4'],
    'Command: --help ×1',
  ]);
});

test('a wrong response fails, and a missing feature is told apart from it', async () => {
  const server = createServer(({ url = '' }, response) =>
    response.writeHead(Number(url.slice(1)), { 'content-length': 3 }).end('aba'),
  );
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  const origin = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  using client = new Client(new AbortController().signal);
  const send = (status: number, expected: Expected, method: 'GET' | 'HEAD' = 'GET') => {
    const request = { method, path: `/${status}`, headers: {}, body: null };
    return client.send({ ...expected, origin, request });
  };
  const [wrong, lacking] = [withCode('bench-wrong-response'), withCode('bench-lacks')];
  await expect(send(200, { content: Buffer.from('abc') })).rejects.toThrow(wrong);
  await expect(send(200, { content: Buffer.from('abab') })).rejects.toThrow(wrong);
  await expect(send(200, { has: ['a', 1] })).rejects.toThrow(wrong);
  await expect(send(404, {})).rejects.toThrow(wrong);
  await expect(send(501, {})).rejects.toThrow(lacking);
  await expect(send(200, { header: 'x-amz-version-id' })).rejects.toThrow(lacking);
  expect((await send(404, { status: [404] }, 'HEAD')).text).toBe('');
  expect((await send(200, { has: ['a', 2] })).text).toBe('aba');
});

test('rows are sorted by the ratio to the cheapest peer, which the baseline is not', () => {
  const ms = (cpu_ms: number) => ({ cpu_ms, rounds_cpu_ms: [cpu_ms] });
  const text = renderFeatures([
    { name: 'alone', clients: 1, stores: { Pileus: ms(9) } },
    { name: 'won', clients: 4, stores: { Pileus: ms(1), baseline: ms(0.1), A: ms(2), B: 'lacks' } },
    { name: 'lost', clients: 32, stores: { Pileus: ms(3), A: ms(6), B: ms(2) } },
  ]);
  expect(text).toMatch(/\nlost +32 +1.50 .*\nwon +4 +0.500 .* lacks\nalone +1 +9.00\n/);
  expect(text).toMatch(/cheapest peer +2 +1 +1.00 +1.50 +lost ×32$/);
});
