/** The link against scripted gateways on the loopback interface. */
import { once } from 'node:events';
import { type AddressInfo, createServer, type Socket } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { type Clock, systemClock } from '../../clock.ts';
import { command, errorNumber, optionReply, requestMagic } from '../../nbd/protocol.ts';
import { systemNet as net } from '../../net.ts';
import { withCode } from '../../testing/failures.ts';
import { until } from '../../testing/until.ts';
import { gatewaysOf, parseAddress } from '../export-address.ts';
import { Link } from './link.ts';
import { serveLocally } from './local-export.ts';
import type { LinkRequest } from './outbox.ts';
import { Peer, words } from './peer.ts';

const sizeBytes = 4096;

/** It records each write, and answers it with the next of `errors`. `null` is no answer. */
async function startGateway(...errors: (number | null)[]) {
  const sockets: Socket[] = [];
  const gateway = { address: '', writes: [] as string[], mode: 'serving', sockets, flushError: 0 };
  const submit = ({ data, answer }: LinkRequest) => {
    if (data.length === 0) return answer(gateway.flushError);
    gateway.writes.push(data.join(''));
    const [error = 0] = errors.splice(0, 1);
    if (error !== null) answer(error);
  };
  const server = createServer((socket) => {
    sockets.push(socket);
    if (gateway.mode === 'serving') void serveLocally(socket, { flags: 1, submit }, sizeBytes);
    else if (gateway.mode === 'denying')
      new Peer(socket).send(
        Buffer.from('NBDMAGICIHAVEOPT\0\x03'),
        words(0, 0, 7, optionReply.unknown, 0),
      );
    else new Peer(socket);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => {
    server.close();
    for (const socket of sockets) socket.destroy();
  });
  gateway.address = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  return gateway;
}

/** Pauses pass at once. Deadlines expire only when the test says so. */
async function startLink(...gateways: { address: string }[]) {
  const timers = new Set<() => void>();
  const clock: Clock = {
    ...systemClock,
    sleep: () => systemClock.sleep(1),
    after: (_delayMs, run) => {
      timers.add(run);
      return { cancel: () => void timers.delete(run) };
    },
  };
  const addresses = gateways.map(({ address }) => address);
  const source = () => ({ uri: `nbd://${addresses.at(-1)}/volume.a.secret`, addresses });
  const link = new Link({ net, clock, source, onStatus: () => {}, canResend: true });
  expect(await link.open()).toBe(true);
  const running = link.run();
  onTestFinished(() => {
    link.close();
    link.reconnect();
    return running;
  });
  const write = (text: string, offset = 0) =>
    new Promise<number>((answer) => {
      const header = words(requestMagic, command.write, 0, 0, 0, offset, text.length);
      link.submit({ header, data: [Buffer.from(text)], answer });
    });
  const expire = () => {
    const due = [...timers];
    timers.clear();
    for (const run of due) run();
  };
  return { link, write, expire };
}

test('a write waits while the cloud is full, and other errors reach the client', async () => {
  const { noSpace, io } = errorNumber;
  const gateway = await startGateway(noSpace, 0, noSpace, io);
  const { link, write, expire } = await startLink(gateway);
  const written = write('a');
  await until(() => expect(link.status.condition).toBe('full'));
  expire();
  expect([await written, link.status.condition]).toEqual([0, 'connected']);
  expect([await write('b', sizeBytes), await write('c')]).toEqual([noSpace, io]);
  expect(gateway.writes).toEqual(['a', 'a', 'b', 'c']);
});

test('only unanswered writes are sent again, also when the gateway is stopping', async () => {
  const gateway = await startGateway(0, null, errorNumber.shutdown);
  const { write } = await startLink(gateway);
  expect(await Promise.all([write('a'), write('b', 1), write('c', 2)])).toEqual([0, 0, 0]);
  expect(gateway.writes).toEqual(['a', 'b', 'c', 'b', 'c']);
});

test('a gateway that falls silent is replaced by one that answers', async () => {
  const [first, second] = [await startGateway(null), await startGateway()];
  const { link, write, expire } = await startLink(first, second);
  const written = write('a');
  await until(() => expect(first.writes).toEqual(['a']));
  first.mode = 'silent';
  expire();
  await until(() => expect(first.sockets).toHaveLength(2));
  expire();
  expect([await written, second.writes, link.status.detail]).toEqual([0, ['a'], second.address]);
});

test('an export is revoked only when no gateway opens it, and then for good', async () => {
  const [first, second] = [await startGateway(), await startGateway(0, null)];
  const { link, write } = await startLink(first, second);
  first.mode = 'denying';
  link.reconnect();
  expect([await write('a'), second.writes]).toEqual([0, ['a']]);
  const waiting = write('b');
  second.mode = 'denying';
  await until(() => expect(second.writes).toContain('b'));
  link.reconnect();
  expect([await waiting, link.status.condition]).toEqual([errorNumber.io, 'revoked']);
  first.mode = 'serving';
  expect(await write('c')).toBe(errorNumber.io);
});

test('a refused write ends the link, so that it cannot displace the other writer', async () => {
  const gateway = await startGateway(errorNumber.notPermitted);
  const { link, write } = await startLink(gateway);
  expect([await write('a'), await write('b')]).toEqual([errorNumber.io, errorNumber.io]);
  expect([link.status.condition, gateway.writes]).toEqual(['outdated', ['a']]);
});

test('a fenced export gets no further request', async () => {
  const gateway = await startGateway();
  const { link, write } = await startLink(gateway);
  await write('a');
  link.reconnect();
  expect(await write('b', 1)).toBe(0);
  gateway.flushError = errorNumber.notPermitted;
  link.reconnect();
  expect([await write('c', 2), link.status.condition]).toEqual([errorNumber.io, 'outdated']);
  expect([await write('d', 3), gateway.writes]).toEqual([errorNumber.io, ['a', 'b']]);
});

test("an export's gateways are read from its text and its JSON", () => {
  const [uri, addresses] = ['nbd://a:1/secret', ['[::1]:2', 'a:1', 'b:3']];
  const texts = [
    `uri  ${uri}\r\naddresses   ${addresses}\r\n`,
    JSON.stringify({ addresses, uri }, null, 2),
  ];
  for (const text of texts) expect(gatewaysOf(parseAddress(text))).toEqual(addresses);
  expect(gatewaysOf(parseAddress(uri))).toEqual(['a:1']);
  expect(() => parseAddress(`${uri} addresses b`)).toThrow(withCode('bad-arguments'));
});
