import { expect, onTestFinished, test } from 'vitest';
import { type Failure, silentLogger, VirtualClock } from '#common';
import { withCode } from '#common/testing/failures';
import type { NbdClient } from '../../nbd/exports.ts';
import { startVolumesFixture } from '../../testing/volumes-fixture.ts';
import { volumeExports } from '../nbd-exports.ts';
import { Sessions } from './sessions.ts';
import { togetherMs } from './sole-writer.ts';

interface Origin extends Partial<NbdClient> {
  readonly credential?: string;
  readonly multiattach?: boolean | undefined;
}

function holder() {
  const clock = new VirtualClock();
  const sessions = new Sessions({ clock, log: silentLogger });
  let block = 0;
  const connectNow = (origin: Origin = {}) => {
    const { credential = 'a.1', multiattach, ...peer } = { multiattach: false, ...origin };
    const ending = new AbortController();
    const cut = () => ending.abort();
    const client = { local: false, tls: false, address: 'one', ...peer };
    const writer = { volume: { id: 'v' }, client, credential, cut, gone: ending.signal };
    const session = sessions.join(writer, clock.monotonicMs(), multiattach);
    /** Each write has a block of its own. */
    const write = async () => {
      if (session.admitWriteNow(++block, 1)) return 'applied';
      const outcome = session.admitWrite(block, 1).then(
        () => 'applied',
        ({ code }: Failure) => (ending.signal.aborted ? 'closed' : code),
      );
      await clock.advance(300);
      return await outcome;
    };
    return { session, write, cut };
  };
  const connect = (origin?: Origin) => clock.advance(togetherMs + 1).then(() => connectNow(origin));
  return { clock, connect, connectNow };
}

const elsewhere = { address: 'two' };
const otherExport = { credential: 'b.1' };

test.each([
  ['the same address', {}],
  ['another address', elsewhere],
  ['another attachment', otherExport],
])('a writer from %s fences the earlier one, which stays connected', async (_what, origin) => {
  const { connect } = holder();
  const first = await connect();
  await first.write();
  const queued = await first.session.admitWrite(0, 1);
  const second = await connect(origin);
  second.session.noteRead(0, 100);
  expect(first.session.isIndependent).toBe(false);
  expect(await first.write()).toBe('applied');
  expect([await second.write(), await first.write()]).toEqual(['applied', 'other-writer']);
  expect(() => queued.throwIfAborted()).toThrow(withCode('other-writer'));
  expect(await second.write()).toBe('applied');
  second.cut();
  expect([await first.write(), first.session.isIndependent]).toEqual(['other-writer', false]);
});

test('a fenced host that reconnects cannot take the volume back until the writer has left', async () => {
  const { connect } = holder();
  let loser = await connect();
  await loser.write();
  const winner = await connect(elsewhere);
  for (let turn = 0; turn < 10; turn++) {
    expect([await winner.write(), await loser.write()]).toEqual(['applied', 'other-writer']);
    loser.cut();
    loser = await connect();
  }
  winner.cut();
  expect(await loser.write()).toBe('applied');
});

test('a guest migrates and returns, also if its source reconnects or had a late write', async () => {
  const { connect } = holder();
  const abandoned = await connect();
  await abandoned.write();
  const source = await connect();
  expect([await source.write(), await abandoned.write()]).toEqual(['applied', 'other-writer']);
  const target = await connect(elsewhere);
  source.cut();
  expect(await (await connect()).write()).toBe('applied');
  // It could be an abandoned connection, so it must show that it is alive.
  expect(await target.write()).toBe('closed');
  expect(await (await connect(elsewhere)).write()).toBe('applied');
  expect(await (await connect()).write()).toBe('applied');
});

test('a host that has got the volume back is no longer barred', async () => {
  const { connect } = holder();
  const [loser, winner] = [await connect(), await connect(otherExport)];
  for (const one of [loser, winner]) await one.write();
  expect(await loser.write()).toBe('other-writer');
  winner.cut();
  for (const host of [{}, otherExport, {}])
    expect(await (await connect(host)).write()).toBe('applied');
});

test('the connections of one client all write, and each can be replaced', async () => {
  const { connect, connectNow } = holder();
  const one = connectNow();
  await one.write();
  const all = [one, connectNow(), await connect()];
  for (const connection of [...all, ...all]) expect(await connection.write()).toBe('applied');
  await (await connect(elsewhere)).write();
  for (const connection of all) expect(await connection.write()).toBe('other-writer');
});

test.each<[string, Origin, Origin]>([
  ['a multiattach volume', { multiattach: true }, { multiattach: true, ...otherExport }],
  ['exports of an earlier release', { multiattach: undefined }, otherExport],
  ['a live migration', { host: 'h1' }, { host: 'h2', credential: 'a.2', ...elsewhere }],
  ['an iSCSI target', { local: true, remote: true }, { local: true, remote: true }],
])('the writers of %s do not fence each other', async (_what, one, other) => {
  const { connect } = holder();
  const first = await connect(one);
  await first.write();
  const second = await connect(other);
  expect([await second.write(), await first.write()]).toEqual(['applied', 'applied']);
});

test('a server takes the volume from an export, and keeps it', async () => {
  const { connect } = holder();
  const earlier = await connect();
  await earlier.write();
  const server = await connect({ host: 'h1', ...otherExport });
  const outcomes = [server, earlier, await connect(), server];
  const seen = [];
  for (const connection of outcomes) seen.push(await connection.write());
  expect(seen).toEqual(['applied', 'other-writer', 'other-writer', 'applied']);
});

test('a client that has written only in a worker is fenced too', async () => {
  const { connect } = holder();
  const first = await connect();
  first.session.noteMoved();
  await (await connect(otherExport)).write();
  expect(await first.write()).toBe('other-writer');
});

test('two attachments write together only once they are marked multiattach', async () => {
  const world = await startVolumesFixture();
  onTestFinished(() => world.close());
  const { id: volume } = await world.volumes.create({ name: 'v', project: 'p', sizeBytes: 4096 });
  const exports = volumeExports(world.volumes);
  const options = { client: { local: false, tls: false }, contexts: [], cut: () => {} };
  const writeInTurns = async (more: { multiattach?: boolean }) => {
    const open = async (id: string) =>
      exports.attach((await world.volumes.attach({ volume, id, ...more })).exportName, options);
    const [one, other] = [await open('one'), await open('other')];
    try {
      for (const { device } of [one, other, one]) await device.write(0, Buffer.alloc(512), 0, 512);
    } finally {
      for (const { release } of [one, other]) release();
    }
  };
  await expect(writeInTurns({})).rejects.toThrow(withCode('other-writer'));
  await writeInTurns({ multiattach: true });
  await writeInTurns({});
});
