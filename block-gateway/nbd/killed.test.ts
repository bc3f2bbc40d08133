/** Kills a gateway and its devices, on a real disk, while a client writes and flushes. */
// @slow
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { seededRandom } from '#common';
import { casesOf } from '#common/testing/cases';
import { ChildGateway } from '../testing/child-gateway.ts';
import { Client, command } from '../testing/raw-nbd-client.ts';

const mib = 1024 * 1024;
const sizeBytes = 16 * mib;
const blockBytes = 4096;
/** More than two segments. */
const writesBeforeKill = 600;
const random = seededRandom(Number(process.env.PILEUS_TEST_SEED ?? 1));

/** Block number → the last round that a flush covered. */
type Flushed = Map<number, number>;

const blockOf = (at: number, round: number) =>
  Buffer.alloc(blockBytes, Buffer.from(Uint32Array.of(at, round).buffer));

describe('a gateway that is killed', () => {
  let folder: string;
  let gateway: ChildGateway | undefined;
  beforeEach(async () => {
    folder = await mkdtemp(join(tmpdir(), 'pileus-killed-'));
  });
  afterEach(async () => {
    await gateway?.kill();
    await rm(folder, { recursive: true, force: true });
  });

  it('has every flushed block after its restart', async () => {
    const start = () => ChildGateway.start(folder, sizeBytes, { segmentBytes: mib });
    const flushed: Flushed = new Map();
    gateway = await start();
    for (let life = 1; life <= casesOf({ usual: 1, all: 2 }); life++) {
      await writeUntilKilled(gateway, life * 1_000_000, flushed);
      gateway = await start();
      await check(gateway, flushed);
    }
    await gateway.close();
    expect(flushed.size).toBeGreaterThan(writesBeforeKill / 2);
  });
});

async function writeUntilKilled(gateway: ChildGateway, firstRound: number, flushed: Flushed) {
  const client = await Client.open(gateway.uri);
  const killRound = firstRound + writesBeforeKill + random.below(100);
  for (let round = firstRound; ;) {
    const written: Flushed = new Map();
    for (let count = 1 + random.below(40); count > 0; count--) {
      const at = random.below(sizeBytes / blockBytes);
      const write = { type: command.write, offset: BigInt(at * blockBytes), length: blockBytes };
      expect(await client.call(write, blockOf(at, ++round))).toHaveLength(0);
      written.set(at, round);
    }
    const flushing = client.call({ type: command.flush });
    if (round >= killRound) await gateway.kill();
    if (Buffer.isBuffer(await flushing)) for (const entry of written) flushed.set(...entry);
    if (round >= killRound) return;
  }
}

/** Every block is whole, and none is older than what a flush covered. */
async function check(gateway: ChildGateway, flushed: Flushed): Promise<void> {
  const client = await Client.open(gateway.uri);
  const content = await client.call({ type: command.read, length: sizeBytes });
  client.socket.destroy();
  if (typeof content === 'string') throw new Error(`The read was ${content}`);
  const wrong: string[] = [];
  for (let at = 0; at < sizeBytes / blockBytes; at++) {
    const block = content.subarray(at * blockBytes, (at + 1) * blockBytes);
    const round = block.readUInt32LE(4);
    if (!block.equals(blockOf(round === 0 ? 0 : at, round))) wrong.push(`block ${at} is torn`);
    if (round < (flushed.get(at) ?? 0)) wrong.push(`block ${at} is stale`);
  }
  expect(wrong).toEqual([]);
}
