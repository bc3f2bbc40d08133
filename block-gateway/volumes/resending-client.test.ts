/** Write-back for a mount's link, which resends what the gateway loses. */
import * as fs from 'node:fs';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { join } from 'node:path';
import { duplexPair, pipeline } from 'node:stream';
import { afterEach, beforeEach, expect, onTestFinished, test } from 'vitest';
import { systemNet as net, systemClock } from '#common';
import { ExportDevice } from '#common/mounts/export-device';
import { openExport } from '#common/mounts/link/gateway-connection';
import { Link } from '#common/mounts/link/link';
import { LinkDaemon } from '#common/mounts/link-daemon';
import { command, errorNumber } from '#common/nbd/protocol';
import { requestHeader } from '#common/nbd/request-header';
import { withCode } from '#common/testing/failures';
import { until } from '#common/testing/until';
import { acceptRelay, openRelay } from '../routing/nbd-relay.ts';
import { startVolumesFixture, type VolumesFixture } from '../testing/volumes-fixture.ts';

let fixture: VolumesFixture;
let volume: string;
beforeEach(async () => {
  fixture = await startVolumesFixture();
  ({ id: volume } = await fixture.volumes.create({ name: 'v', project: 'p', sizeBytes: 2 ** 20 }));
});
afterEach(() => fixture.close());

async function exportAs(id: string, take?: { force?: true; beside?: string }, multiattach = false) {
  const { volumes, tcp } = fixture;
  await volumes.attach({ volume, id, multiattach });
  if (take !== undefined) await volumes.take({ volume, attachment: id, ...take });
  return { uri: tcp((await volumes.credentials(volume, id)).exportName) };
}

/** It reconnects only after `resume`. */
async function startLink(address: { readonly uri: string }) {
  const paused = Promise.withResolvers<void>();
  const clock = { ...systemClock, sleep: () => paused.promise };
  const link = new Link({ net, clock, source: () => address, onStatus() {}, canResend: true });
  expect(await link.open()).toBe(true);
  const running = link.run();
  const close = () => {
    link.close();
    paused.resolve();
    return running;
  };
  onTestFinished(close);
  const ask = (type: number, data: Buffer[]) =>
    new Promise<number | undefined>((resolve) =>
      link.submit({
        header: requestHeader({ type, length: 512 }),
        data,
        answer: (error, read) => resolve(read?.[0]?.[0] ?? error),
      }),
    );
  return {
    close,
    resume: paused.resolve,
    write: (byte: number) => ask(command.write, [Buffer.alloc(512, byte)]),
    read: () => ask(command.read, []),
  };
}

/** Returns the first byte that has survived. */
async function loseMemory(): Promise<number | undefined> {
  const { volumes } = fixture;
  await volumes.routerParts.held.end(volume, 'unwanted');
  await volumes.reconnect(volume);
  const opened = await volumes.open(volume);
  const sector = Buffer.alloc(512);
  await opened.volume.read(0, 512, sector, 0);
  opened.release();
  return sector[0];
}

test('only a client that offers to resend, and that nobody can write beside, gets write-back', async () => {
  const isWriteBack = async (address: { readonly uri: string }, canResend = true) => {
    const gateway = `127.0.0.1:${fixture.port}`;
    const dialing = { net, clock: systemClock, gateway, greetingMs: 60_000 };
    const connection = await openExport(address, dialing, { canResend });
    connection.peer.socket.destroy();
    return connection.isWriteBack;
  };
  const taken = await exportAs('taken', {});
  expect([await isWriteBack(taken), await isWriteBack(taken, false)]).toEqual([true, false]);
  expect(await isWriteBack(await exportAs('plain'))).toBe(false);
  expect(await isWriteBack(await exportAs('second', { beside: 'taken' }))).toBe(false);
  expect(await isWriteBack(await exportAs('shared', { force: true }, true))).toBe(false);
});

test("a relay passes on the client's offer and the holder's answer", async () => {
  const name = new URL((await exportAs('taken', {})).uri).pathname.slice(1);
  for (const canResend of [true, false]) {
    const [near, far] = duplexPair();
    acceptRelay(fixture.nbd, far, 'gateway-2');
    const client = { local: false, tls: false, canResend };
    const relay = await openRelay(near, { name, client, structured: false, contexts: [] });
    far.destroy();
    expect(relay.mustResend === true).toBe(canResend);
  }
});

test('a link restores the write that the gateway lost, and flushes when it closes', async () => {
  const link = await startLink(await exportAs('mount', {}));
  expect([await link.write(7), await loseMemory()]).toEqual([0, 0]);
  link.resume();
  expect(await link.read()).toBe(7);
  await link.close();
  expect(await loseMemory()).toBe(7);
});

test('a link never resends over a later holder, even when that one has left', async () => {
  const former = await startLink(await exportAs('former', {}));
  await former.write(7);
  const next = await startLink(await exportAs('next', { force: true }));
  await next.write(8);
  await next.close();
  await fixture.volumes.giveBack(volume, 'next');
  await fixture.volumes.take({ volume, attachment: 'former' });
  former.resume();
  expect([await former.read(), await loseMemory()]).toEqual([errorNumber.io, 8]);
});

test('a link that has the only copy of a write is not stopped during an outage', async () => {
  const sockets: Socket[] = [];
  let isDown = false;
  const route = createServer((socket) => {
    sockets.push(socket);
    if (isDown) socket.destroy();
    else pipeline(socket, connect(fixture.port, '127.0.0.1'), socket, () => {});
  });
  await net.listen(route, { host: '127.0.0.1', port: 0 });
  const uri = new URL((await exportAs('mount', {})).uri);
  uri.port = String((route.address() as AddressInfo).port);
  const clock = { ...systemClock, monotonicMs: () => 10 * systemClock.monotonicMs() };
  const link = new LinkDaemon(fs.mkdtempSync(join(fixture.folder, 'link-')), clock);
  try {
    link.write('source', { uri: uri.href, readOnly: false });
    await link.start();
    const local = { ...net, connect: () => connect(link.socket) };
    const dialing = { net: local, clock: systemClock, gateway: uri.host, greetingMs: 60_000 };
    const { peer } = await openExport({ uri: uri.href }, dialing);
    peer.send(requestHeader({ type: command.write, length: 512 }), Buffer.alloc(512, 7));
    expect((await peer.take(16)).readUInt32BE(4)).toBe(0);
    isDown = true;
    for (const socket of [peer.socket, ...sockets]) socket.destroy();
    await loseMemory();
    await expect(link.stop()).rejects.toEqual(withCode('mount-busy'));
    // Kubernetes repeats the call, when only the link is left of the device.
    const device = new ExportDevice(link.folder, clock);
    expect(device.isDead).toBe(true);
    await expect(device.detach({ evenInUse: true })).rejects.toEqual(withCode('mount-busy'));
    isDown = false;
    await until(() => !link.isRunning);
    await link.stop();
    expect(await loseMemory()).toBe(7);
  } finally {
    await link.stop({ force: true });
    await link.remove();
    route.close();
  }
});
