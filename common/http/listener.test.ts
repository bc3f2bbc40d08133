import { once } from 'node:events';
import { connect } from 'node:net';
import { text } from 'node:stream/consumers';
import { expect, onTestFinished, test } from 'vitest';
import { createHttpServer } from './listener.ts';

test.each([
  { code: 431, sent: `GET / HTTP/1.1\r\nHost: x\r\nLong: ${'x'.repeat(2_000)}\r\n\r\n` },
  { code: 400, sent: 'no request\r\n\r\n' },
])('a request that the parser refuses gets $code with a message', async ({ code, sent }) => {
  const server = createHttpServer({ maxHeaderSize: 1_024 }, (_, response) => response.end());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  const address = server.address();
  const socket = connect(typeof address === 'object' ? (address?.port ?? 0) : 0, '127.0.0.1');
  socket.write(sent);
  const [head, body = ''] = (await text(socket)).split('\r\n\r\n');
  expect(head).toContain(`HTTP/1.1 ${code} `);
  expect(JSON.parse(body).error).toMatchObject({ code, message: expect.stringMatching(/\. \w/) });
});
