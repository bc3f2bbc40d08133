import { expect, test } from 'vitest';
import { silentLogger, VirtualClock } from '#common';
import type { Reply } from '../exchange.ts';
import { heartbeatSeconds, replyOrHeartbeat } from './heartbeat.ts';

const servicesOn = (clock: VirtualClock) => ({ clock, log: silentLogger });
const done: Reply = { status: 200, headers: { 'Content-Type': 'text/plain' }, body: 'report' };

async function textOf({ body }: Reply): Promise<string> {
  if (body === undefined || typeof body === 'string' || Buffer.isBuffer(body)) return `${body}`;
  let text = '';
  for await (const chunk of body) text += chunk.toString();
  return text;
}

test('fast work gets its normal response', async () => {
  expect(
    await replyOrHeartbeat(servicesOn(new VirtualClock()), 'text/plain', Promise.resolve(done)),
  ).toBe(done);
  const failed = Promise.reject(new Error('no storage'));
  await expect(
    replyOrHeartbeat(servicesOn(new VirtualClock()), 'text/plain', failed),
  ).rejects.toThrow('no storage');
});

test('slow work gets whitespace heartbeats, then its body', async () => {
  const clock = new VirtualClock();
  const work = clock.sleep(heartbeatSeconds * 3500).then(() => done);
  const waiting = replyOrHeartbeat(servicesOn(clock), 'application/json', work);
  await clock.advance(heartbeatSeconds * 1000);
  const reply = await waiting;
  expect(reply.headers).toEqual({ 'Content-Type': 'application/json' });
  const text = textOf(reply);
  await clock.advance(heartbeatSeconds * 3000);
  expect(await text).toMatch(/^ {2,4}\r\n\r\nreport$/);
});

test('a late failure aborts the response', async () => {
  const clock = new VirtualClock();
  const work = clock.sleep(heartbeatSeconds * 1500).then(() => Promise.reject(new Error('gone')));
  const waiting = replyOrHeartbeat(servicesOn(clock), 'text/plain', work);
  await clock.advance(heartbeatSeconds * 1000);
  const read = textOf(await waiting);
  const outcome = expect(read).rejects.toThrow('gone');
  await clock.advance(heartbeatSeconds * 1000);
  await outcome;
});
