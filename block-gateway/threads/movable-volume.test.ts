/** Volumes that change their thread while clients use them. */
// @slow
import { createServer } from 'node:net';
import { join } from 'node:path';
import { duplexPair } from 'node:stream';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { Failure, seededRandom, systemNet } from '#common';
import { MemoryKept } from '#common/memory-kept';
import { until } from '#common/testing/until';
import { sliceOfBlob } from '#wire/slices';
import { noHolder } from '../engine/head/head.ts';
import { changeHead, findHead } from '../engine/head/head-row.ts';
import { raiseEpoch } from '../engine/head/raise-epoch.ts';
import { PeerRouter } from '../routing/peer-router.ts';
import { type Client, command, request } from '../testing/raw-nbd-client.ts';
import { gatewayOn, type Remains, startThreadedGateway } from '../testing/threaded-gateway.ts';
import { volumeReferrers } from '../volumes/references.ts';
import type { CreateVolume } from '../volumes/service.ts';
import { createVolumes } from '../volumes/volumes.ts';

const blockBytes = 16 * 1024;
const sizeBytes = 256 * blockBytes;
const blockOf = (at: number) => Buffer.alloc(blockBytes, `block ${at} `);
const rangeOf = (at: number) => ({ offset: BigInt(at * blockBytes), length: blockBytes });

let gateway: Awaited<ReturnType<typeof startThreadedGateway>>;
beforeEach(async () => {
  gateway = await startThreadedGateway();
});
afterEach(() => gateway.close());

const write = (client: Client, at: number, data = blockOf(at)) =>
  client.call({ type: command.write, ...rangeOf(at) }, data);
const read = (client: Client, at: number) => client.call({ type: command.read, ...rangeOf(at) });
const done = Buffer.alloc(0);
const holds = (data: Buffer | string, at: number) => blockOf(at).equals(Buffer.from(data));

/** A volume in `thread`, with a client that has written block 0. */
async function connected(thread: number, changed: Partial<CreateVolume> = {}) {
  const { id } = await gateway.volumes.create({ name: 'v', project: 'p', sizeBytes, ...changed });
  const client = await gateway.connect(id);
  await write(client, 0);
  const volume = gateway.movable(id);
  await volume.moveTo(thread);
  expect(volume.thread).toBe(thread);
  return { id, client, volume };
}

async function snapshotBlock(id: string, snapshot: string, at: number): Promise<Buffer> {
  const point = await gateway.volumes.openReadOnly(id, { snapshot });
  const data = Buffer.alloc(blockBytes);
  await point.volume.read(at * blockBytes, blockBytes, data, 0).finally(point.release);
  return data;
}

describe('a writer in a worker', () => {
  it.each([true, false])('holds from its first write until DISC (sent: %s)', async (isSent) => {
    const { id } = await gateway.volumes.create({ name: 'v', project: 'p', sizeBytes });
    const path = join(gateway.folder, 'remote.sock');
    const front = createServer({ pauseOnConnect: true, allowHalfOpen: true }, (socket) =>
      gateway.nbd.accept(socket, { local: true, remote: true }),
    );
    await systemNet.listen(front, { path });
    const client = await gateway.connect(id, path);
    front.close();
    await read(client, 0);
    await gateway.movable(id).moveTo(1);
    expect((await gateway.volumes.holding(id)).holders).toEqual([]);
    expect([await write(client, 0), gateway.movable(id).thread]).toEqual([done, 1]);
    if (isSent) client.send(request({ type: command.disconnect }));
    client.socket.end();
    await until(async () => expect(await gateway.volumes.connected([id])).toEqual([]));
    expect(await gateway.volumes.writers(id)).toHaveLength(isSent ? 0 : 1);
  });
});

describe('a move', () => {
  it.each(['a socket', 'a stream such as TLS'])('keeps pipelined requests on %s', async (kind) => {
    const encryption = { keyId: 'k', cipher: 'aes-256-xts' } as const;
    const { id } = await gateway.volumes.create({ name: 'v', project: 'p', sizeBytes, encryption });
    const path = join(gateway.folder, 'stream.sock');
    const front = createServer((socket) => {
      const [outer, inner] = duplexPair();
      socket.pipe(outer).pipe(socket);
      gateway.nbd.accept(inner, { local: true });
    });
    await systemNet.listen(front, { path });
    const client = await gateway.connect(id, kind === 'a socket' ? undefined : path);
    await read(client, 0);
    const before = client.bytes.length;
    let sent = 0;
    for (const thread of [1, 2, 0, 1]) {
      const blocks = Array.from({ length: 24 }, () => sent++);
      const bytes = Buffer.concat(
        blocks.flatMap((at) => [request({ type: command.write, ...rangeOf(at) }), blockOf(at)]),
      );
      // The move begins in the middle of a request.
      client.send(bytes.subarray(0, 100_000));
      const moved = gateway.movable(id).moveTo(thread);
      await client.until(before + 16 * (sent - 23));
      client.send(bytes.subarray(100_000));
      await moved;
      expect(gateway.movable(id).thread).toBe(thread);
    }
    const replies = (await client.until(before + 16 * sent)).subarray(before);
    expect(replies).toEqual(
      Buffer.concat(Array(sent).fill(Buffer.from('67446698'.padEnd(32, '0'), 'hex'))),
    );
    for (let at = 0; at < sent; at++) expect(holds(await read(client, at), at)).toBe(true);
    client.socket.destroy();
    front.close();
  });

  it('loses no write at a kill, and no flushed one at a power loss', async () => {
    const { id, client, volume } = await connected(0);
    const crashes: (Remains & { readonly blocks: number })[] = [];
    let [acknowledged, flushed, steps] = [1, 0, 0];
    const { store, disk, memory } = gateway;
    const crash = () => {
      const isKill = crashes.length % 2 === 0;
      crashes.push({
        store: store.survivors(),
        disk: isKill ? disk.survivors() : disk.survivors().crash(seededRandom(crashes.length)),
        memory: isKill ? memory.survivors() : new MemoryKept(),
        blocks: isKill ? acknowledged : flushed,
      });
    };
    for (const thread of [1, 2, 0]) {
      store.hook = async (operation) => {
        if (operation !== 'stat' && ++steps % 3 === 0) crash();
      };
      await volume.moveTo(thread);
      store.hook = async () => {};
      for (const isFlushed of [true, false]) {
        for (let left = 3; left > 0; left--) await write(client, acknowledged++);
        if (isFlushed) await client.call({ type: command.flush });
        if (isFlushed) flushed = acknowledged;
        crash();
        crash();
      }
    }
    for (const { blocks, ...remains } of crashes) {
      const next = await createVolumes(gatewayOn(remains));
      const data = Buffer.alloc(blocks * blockBytes);
      await (await next.open(id)).volume.read(0, data.length, data, 0);
      expect(
        data.equals(Buffer.concat(Array.from({ length: blocks }, (_, at) => blockOf(at)))),
      ).toBe(true);
      await next.delete(id, { force: true });
      await next.close();
      expect([...remains.store.contents.keys()].filter((blob) => /511ced..$/.test(blob))).toEqual(
        [],
      );
    }
  });

  it('leaves the volume in place if the cluster fails before it is closed', async () => {
    const { client, volume } = await connected(1);
    await write(client, 1);
    gateway.store.hook = async (operation) => {
      if (operation === 'update') throw new Failure('unreachable', 'no-quorum', 'Too few devices');
    };
    await expect(volume.moveTo(2)).rejects.toMatchObject({ code: 'no-quorum' });
    gateway.store.hook = async () => {};
    expect(volume.thread).toBe(1);
    expect(holds(await read(client, 1), 1)).toBe(true);
    await until(() => expect([...gateway.held]).toEqual([1]));
  });

  it('ends in the main thread if the cluster fails afterwards', async () => {
    const { client, volume } = await connected(1);
    let failures = 2;
    gateway.store.hook = async (operation) => {
      if (operation === 'raise-fence' && failures-- > 0)
        throw new Failure('unreachable', 'no-quorum', 'Too few devices');
    };
    await volume.moveTo(2);
    expect(volume.thread).toBe(0);
    expect(holds(await read(client, 0), 0)).toBe(true);
    await until(() => expect(gateway.held.size).toBe(0));
  });

  it('names the holder and its write-back guest at every step', async () => {
    const { id, volume } = await connected(0);
    await volume.change((head) => ({ ...head, writeBack: 'guest' }));
    const named = new Set<string>();
    gateway.store.hook = async () => {
      const head = await findHead(gateway.store.survivors().tables, id);
      named.add(`${head?.gateway} ${head?.writeBack}`);
    };
    for (const thread of [1, 0]) await volume.moveTo(thread);
    expect([...named]).toEqual(['gateway-1 guest']);
  });

  it('does not take back a volume that was fenced', async () => {
    const { id, client, volume } = await connected(0);
    await volume.moveTo(1);
    await changeHead(gateway.store.tables, id, (head) => ({
      ...head,
      epoch: head.epoch + 1,
      gateway: noHolder,
    }));
    await expect(volume.moveTo(0)).rejects.toMatchObject({ code: 'fenced' });
    await client.gone();
    expect((await gateway.volumes.get(id)).gateway).toBe(noHolder);
  });
});

describe('a volume in a worker', () => {
  it('stores its segments in the slice of that worker, where garbage collection finds them', async () => {
    const { id, client, volume } = await connected(2);
    for (const at of [1, 2, 3, 4, 5]) await write(client, at);
    await volume.settle();
    const stored = [...gateway.store.contents.keys()].filter((blob) => sliceOfBlob(blob) === 2);
    const referenced: string[] = [];
    const { volume: walk } = volumeReferrers(gateway.store);
    if (typeof walk !== 'function') throw new Error('heads refer to blobs');
    await walk(
      { partition: id } as never,
      (blob) => void referenced.push(blob),
      async () => {},
    );
    expect(stored).toHaveLength(2);
    expect(referenced).toEqual(expect.arrayContaining(stored));
  });

  it('takes snapshots, clones and changes without moving', async () => {
    const { volumes } = gateway;
    const [one, other] = [await connected(1), await connected(0)];
    for (const { client } of [one, other]) await write(client, 1);
    await volumes.snapshotTogether(new Map([one, other].map(({ id }) => [id, 'group'])));
    await write(one.client, 1, blockOf(7));
    for (const { id } of [one, other])
      expect(holds(await snapshotBlock(id, 'group', 1), 1)).toBe(true);
    const clone = await volumes.create({ name: 'c', project: 'p', from: { volume: one.id } });
    expect(holds(await read(await gateway.connect(clone.id), 1), 7)).toBe(true);
    await volumes.deleteSnapshot(one.id, 'group');
    await volumes.extend(one.id, 2 * sizeBytes);
    await expect(volumes.extend(one.id, sizeBytes)).rejects.toMatchObject({ code: 'shrink' });
    expect(await write(one.client, 300)).toEqual(done);
    expect(await volumes.usage(one.id)).toMatchObject({ liveBytes: 3 * blockBytes });
    await expect(volumes.delete(one.id)).rejects.toMatchObject({ code: 'volume-in-use' });
    expect(one.volume.thread).toBe(1);
    await one.volume.refresh();
    expect(await gateway.metrics.metrics()).toContain('requests_total{direction="write"} 6\n');
    await volumes.delete(one.id, { force: true });
    await one.client.gone();
    await until(() => expect(gateway.held.size).toBe(0));
  });

  it('applies no write after a detach has returned', async () => {
    const { id, client: first } = await connected(1);
    const attachment = await gateway.volumes.attach({ volume: id, multiattach: true });
    const client = await gateway.connect(attachment.exportName);
    expect(await write(client, 1)).toEqual(done);
    expect(gateway.movable(id).thread).toBe(1);
    await gateway.volumes.detach(id, attachment.id);
    expect(await write(client, 1, blockOf(2))).toBe('closed');
    expect(holds(await read(first, 1), 1)).toBe(true);
  });

  it('returns for a session that fences an earlier one', async () => {
    const { id, client: abandoned, volume } = await connected(1);
    const client = await gateway.connect(id);
    expect(await write(client, 1)).toEqual(done);
    expect(volume.thread).toBe(0);
    await expect(volume.moveTo(1)).rejects.toMatchObject({ code: 'volume-not-moved' });
    expect(await write(abandoned, 1, blockOf(2))).toBe('refused');
    expect(holds(await read(client, 1), 1)).toBe(true);
    abandoned.socket.destroy();
    await until(() => volume.canLeave);
    await volume.moveTo(1);
  });

  it('returns for a client that does not use NBD', async () => {
    const { id, volume } = await connected(1);
    const opened = await gateway.volumes.open(id);
    await opened.volume.write(0, blockOf(9), 0, blockBytes);
    await expect(volume.moveTo(1)).rejects.toMatchObject({ code: 'volume-not-moved' });
    opened.release();
  });

  const unreachable = () => {
    throw new Error('there is no other member');
  };
  const noPeers = { others: () => [], callsOf: unreachable, connect: unreachable };

  /** Call it before connecting: a client from before is flushed in the background, at any time. */
  function memberBeside(others: number) {
    const router = PeerRouter.install(gateway.volumes, noPeers, gateway.metrics);
    router.writers.noteOthers(others);
    return router;
  }

  it('gives write-through to its clients when its machine becomes a member', async () => {
    const { client, volume } = await connected(1);
    const router = PeerRouter.install(gateway.volumes, noPeers, gateway.metrics);
    await volume.flush();
    const { flushRounds: before } = await volume.stats();
    await write(client, 1);
    expect((await volume.stats()).flushRounds).toBe(before + 1);
    router.close();
  });

  it('keeps write-back on a sole member, and flushes when another one joins', async () => {
    const router = memberBeside(0);
    const { client, volume } = await connected(1);
    await volume.flush();
    const { flushRounds: before } = await volume.stats();
    const rounds = async () => (await volume.stats()).flushRounds - before;
    await write(client, 1);
    expect(await rounds()).toBe(0);
    router.writers.noteOthers(1);
    await until(async () => (await rounds()) === 1);
    await write(client, 2);
    expect(await rounds()).toBe(2);
    router.close();
  });

  it.each([
    [0, 0, 'refused'],
    [1, 0, 'refused'],
    [1, 1, 'closed'],
  ])('is taken over in thread %i beside %i members: a flush is %s', async (thread, others, end) => {
    const router = memberBeside(others);
    const { id, client, volume } = await connected(thread);
    await volume.flush();
    await write(client, 1);
    await raiseEpoch(gateway.store, id, (head) => ({ ...head, gateway: noHolder }));
    await write(client, 2);
    // A client that is disconnected would continue at the next holder, without block 1.
    expect(await client.call({ type: command.flush })).toBe(end);
    router.close();
  });

  it('gives write-through to a TCP client of a sole member, since it may be a tunnel', async () => {
    const volumeRequest = { name: 'v', project: 'p', sizeBytes, durability: 'replicated' } as const;
    const { id } = await gateway.volumes.create(volumeRequest);
    const router = memberBeside(0);
    const path = join(gateway.folder, 'tunnel.sock');
    const front = createServer({ pauseOnConnect: true }, (socket) =>
      gateway.nbd.accept(socket, { local: false }),
    );
    await systemNet.listen(front, { path });
    const { exportName } = await gateway.volumes.attach({ volume: id });
    const client = await gateway.connect(exportName, path);
    await write(client, 0);
    const volume = gateway.movable(id);
    await volume.flush();
    const { flushRounds: before } = await volume.stats();
    await write(client, 1);
    expect((await volume.stats()).flushRounds).toBe(before + 1);
    client.socket.destroy();
    front.close();
    router.close();
  });

  it('gives write-through on a sole member whose memory ends with its container', async () => {
    gateway.memory.outlivesProcess = false;
    const router = memberBeside(0);
    const { client, volume } = await connected(1);
    await volume.flush();
    const { flushRounds: before } = await volume.stats();
    await write(client, 1);
    expect((await volume.stats()).flushRounds).toBe(before + 1);
    router.close();
  });
});

it('spreads the volumes of a busy main thread, within the memory of the process', async () => {
  const all = [await connected(0), await connected(0), await connected(0)];
  gateway.utilizations[0] = 1;
  const burst = Buffer.concat(Array(1000).fill(request({ type: command.flush })));
  await until(() => {
    for (const { client } of all) client.send(burst);
    return new Set(all.map(({ volume }) => volume.thread)).size === 3;
  });
  expect(await gateway.metrics.metrics()).toContain('pileus_worker_volumes{worker="2"} 1\n');
  const uploads = Promise.withResolvers<void>();
  gateway.store.hook = async (operation) =>
    operation === 'put-blob' ? uploads.promise : undefined;
  for (const { client } of all)
    for (let at = 1; at < 100; at++)
      client.send(request({ type: command.write, ...rangeOf(at) }), blockOf(at));
  const records = () => gateway.memory.list().filter((name) => name.startsWith('segment')).length;
  // Ten of the 32 buffers and a draft in each thread.
  await until(() => records() >= 33);
  for (const { volume } of all) await volume.refresh();
  expect(records()).toBe(33);
  uploads.resolve();
});
