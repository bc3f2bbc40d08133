import { once } from 'node:events';
import { type AddressInfo, connect, createServer } from 'node:net';
import { text } from 'node:stream/consumers';
import { expect, onTestFinished, test } from 'vitest';
import { systemNet } from '../net.ts';
import { until } from '../testing/until.ts';
import { divertConnections, HandoverNet } from './socket-handover.ts';

test('a server gets diverted connections within its limit, and closes after the last', async () => {
  const address = { host: '127.0.0.1', port: 0 };
  const accepting = createServer((socket) => socket.end('not diverted'));
  await systemNet.listen(accepting, address);
  onTestFinished(() => void accepting.close());
  const net = new HandoverNet();
  const echo = createServer({ allowHalfOpen: true }, (socket) => socket.pipe(socket));
  echo.maxConnections = 1;
  await net.listen(echo, address);
  const diverted = divertConnections(address, (detach) => {
    net.accept(address, detach() ?? expect.unreachable());
    return true;
  });
  const open = () => connect({ ...address, port: (accepting.address() as AddressInfo).port });
  for (const word of ['one', 'two']) {
    expect(await text(open().end(word))).toBe(word);
    await until(() => net.connections === 0);
  }
  const held = open();
  await until(() => net.connections === 1);
  expect(await text(open()), 'above the limit').toBe('');
  const closed = once(echo.close(), 'close').then(() => net.connections);
  diverted.close();
  expect(await text(open())).toBe('not diverted');
  expect(await text(held.end('last'))).toBe('last');
  await closed;
  await until(() => net.connections === 0);
});

test('a worker accepts from the shared listener, and no connection is lost when it stops', async () => {
  const address = { host: '127.0.0.1', port: 0 };
  const main = createServer((socket) => socket.end('main'));
  await systemNet.listen(main, address);
  const { port } = main.address() as AddressInfo;
  const ask = () => text(connect({ ...address, port }));
  const diverted = divertConnections(address, () => false);
  const net = new HandoverNet();
  await net.listen(
    createServer((socket) => socket.end('worker')),
    address,
  );
  const share = (take: Parameters<typeof net.share>[2]) =>
    net.share(address, diverted.copy() ?? expect.unreachable(), take);

  const passing = share((detach) => {
    diverted.accept(detach() ?? expect.unreachable());
    return true;
  });
  passing.setAccepting(true);
  const waiting = Array.from({ length: 40 }, ask);
  await waiting[10];
  passing.close();
  expect(await Promise.all(waiting)).toEqual(Array(40).fill('main'));

  const keeping = share(() => false);
  main.close();
  const queued = ask();
  keeping.setAccepting(true);
  expect(await queued).toBe('worker');
  keeping.close();
  await expect(ask()).rejects.toMatchObject({ code: 'ECONNREFUSED' });
});
