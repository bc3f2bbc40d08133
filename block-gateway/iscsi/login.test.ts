/** What the portal does for an initiator that has not authenticated. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { seededRandom } from '#common';
import { until } from '#common/testing/until';
import {
  blockCdb,
  chapKeys,
  encode,
  loginRequest,
  RawInitiator,
  startIscsiFixture,
} from '../testing/raw-initiator.ts';
import { loginBytesMax } from './connection.ts';
import { newHeader, opcode, opcodeOf, reservedTag, transferTagOf } from './pdu.ts';
import { loginMsMax, loginsMax } from './portal.ts';

let fixture: Awaited<ReturnType<typeof startIscsiFixture>>;
beforeAll(async () => {
  fixture = await startIscsiFixture();
});
afterAll(() => fixture.close());

const connect = () => RawInitiator.connect(fixture.target);
const names = () => RawInitiator.names(fixture.target);
const discovery = { InitiatorName: 'iqn.2004-10.org.example:host', SessionType: 'Discovery' };

async function challenged() {
  const initiator = await connect();
  const first = await initiator.exchange(loginRequest(0x81, names()));
  expect([first.flags, Object.fromEntries(first.keys)]).toEqual([
    0,
    { TargetPortalGroupTag: '1', AuthMethod: 'CHAP' },
  ]);
  const { keys } = await initiator.exchange(loginRequest(0x81, { CHAP_A: '5' }));
  return { initiator, answer: chapKeys(keys, fixture.target) };
}

test('a login passes CHAP, also in base64 and over two PDUs, and negotiates its keys', async () => {
  const { initiator, answer } = await challenged();
  const CHAP_R = `0b${Buffer.from(answer.CHAP_R.slice(2), 'hex').toString('base64')}`;
  await initiator.exchange(loginRequest(0x40, { CHAP_N: answer.CHAP_N }));
  expect(await initiator.exchange(loginRequest(0x81, { CHAP_R }))).toMatchObject({ flags: 0x81 });
  const { status, flags, keys } = await initiator.exchange(
    loginRequest(0x87, {
      ...{ HeaderDigest: 'CRC32C,None', ErrorRecoveryLevel: '2', InitialR2T: 'No' },
      ...{ MaxConnections: '32', FirstBurstLength: '0x100000', 'X-com.example.key': '1' },
    }),
  );
  expect([status, flags]).toEqual([0, 0x87]);
  expect(Object.fromEntries(keys)).toEqual({
    ...{ HeaderDigest: 'None', ErrorRecoveryLevel: '0', InitialR2T: 'Yes', MaxConnections: '1' },
    ...{ FirstBurstLength: '262144', 'X-com.example.key': 'NotUnderstood' },
    MaxRecvDataSegmentLength: '262144',
  });
  initiator.socket.destroy();
});

test('a login is refused with the status that names its cause', async () => {
  const firsts = [
    [loginRequest(0x87, names()), 0x0201],
    [loginRequest(0x83, { ...names(), AuthMethod: 'None' }), 0x0201],
    [loginRequest(0x81, { ...names(), TargetName: 'iqn.other' }), 0x0203],
    [loginRequest(0x81, { ...names(), InitiatorName: '' }), 0x0207],
    [loginRequest(0x81, { ...names(), SessionType: 'Other' }), 0x0209],
    [loginRequest(0x8f, names()), 0x0200],
  ] as const;
  for (const [request, status] of firsts)
    expect(await (await connect()).exchange(request)).toMatchObject({ status });
  const replayed = (await challenged()).answer;
  for (const change of [replayed, { CHAP_N: 'other' }, { CHAP_R: '' }, { CHAP_C: '0x12' }]) {
    const { initiator, answer } = await challenged();
    const request = loginRequest(0x83, { ...answer, ...change });
    expect(await initiator.exchange(request)).toMatchObject({ status: 0x0201 });
    await initiator.closed();
  }
});

test('discovery lists the targets in parts, and cannot become a normal session', async () => {
  const others = await Promise.all([...'abcdef'].map((name) => fixture.exportAs(name)));
  await fixture.volumes.detach(fixture.id, 'a');
  const initiator = await connect();
  await initiator.exchange(loginRequest(0x81, discovery));
  const later = { ...names(), SessionType: 'Normal', MaxRecvDataSegmentLength: '512' };
  await initiator.exchange(loginRequest(0x87, later));
  const parts: string[] = [];
  for (let word = reservedTag; parts.length === 0 || word !== reservedTag;) {
    const data = Buffer.from(parts.length === 0 ? 'SendTargets=All\0' : '');
    const part = await initiator.next(initiator.send(opcode.text, { word, data }));
    parts.push(part.data.join(''));
    word = transferTagOf(part);
  }
  const address = `TargetAddress=127.0.0.1:${fixture.target.port},1\0`;
  const records = [...others.slice(1), fixture.target].map(({ iqn }) => `TargetName=${iqn}\0`);
  expect([parts.length, parts.join('')]).toEqual([2, records.join(address) + address]);
  initiator.begin(blockCdb(0x88, 0, 1), 512);
  await initiator.closed();
  expect(initiator.inbox).toEqual([]);
});

test('input before authentication is bounded in size, in time and in connections', async () => {
  const long = newHeader(opcode.login, 0);
  long.writeUIntBE(8193, 5, 3);
  const part = encode(newHeader(opcode.login, 0, 0x40), Buffer.alloc(8192, 'a'));
  const floods = [
    long,
    Buffer.alloc(loginBytesMax + 1, part),
    Buffer.alloc(33 * 48, loginRequest(0x40, {})),
  ];
  for (const flood of floods) {
    const initiator = await connect();
    initiator.socket.write(flood);
    await initiator.closed();
  }
  const session = await RawInitiator.logIn(fixture.target);
  const idle: RawInitiator[] = [];
  while (idle.length < loginsMax) idle.push(await connect());
  const late = await RawInitiator.logIn(fixture.target, 2);
  await idle[0]?.closed();
  expect(idle.at(-1)?.socket.destroyed).toBe(false);
  fixture.expire(loginMsMax);
  await until(() => idle.every(({ socket }) => socket.destroyed));
  expect([await session.read(0), await late.read(0)]).toEqual([0, 0]);
  for (const { socket } of [session, late]) socket.destroy();
});

test('no damaged login without the secret reaches the volume, or disturbs a session', async () => {
  const random = seededRandom(Number(process.env.PILEUS_TEST_SEED ?? 1));
  const session = await RawInitiator.logIn(fixture.target);
  const wrong = chapKeys(new Map(), fixture.target);
  const steps = () => [
    loginRequest(0x81, random.below(4) === 0 ? discovery : names()),
    loginRequest(0x81, { CHAP_A: '5' }),
    loginRequest(0x81, wrong),
    loginRequest(0x87, { ...names(), MaxBurstLength: '512', MaxRecvDataSegmentLength: '512' }),
  ];
  const damage = (pdu: Buffer): Buffer[] => {
    const kind = random.below(10);
    if (kind === 0) pdu[1] = random.below(256);
    if (kind === 1) pdu[random.below(48)] = random.below(256);
    if (kind === 2) pdu[random.below(pdu.length)] = [0, 0x2c, 0x3d, 0xff][random.below(4)] ?? 0;
    if (kind === 3) return [pdu.subarray(0, random.below(pdu.length)), random.bytes(64)];
    return kind === 4 ? [] : kind === 5 ? [pdu, pdu] : [pdu];
  };
  const seen = new Set<number>();
  for (let round = 0; round < 400; round++) {
    const initiator = await connect();
    const { socket, inbox } = initiator;
    const closed = new Promise((resolve) => socket.once('close', resolve));
    socket.write(Buffer.concat(steps().flatMap(damage)));
    initiator.begin(Buffer.alloc(6));
    initiator.begin(blockCdb(0x8a, 9, 1), Buffer.alloc(512, 1));
    // Completes whatever PDU a damaged length has begun, and is followed by an invalid one.
    socket.write(Buffer.alloc(16_384, 0xff));
    await closed;
    for (const pdu of inbox) seen.add(opcodeOf(pdu));
  }
  const ofDiscovery = new Set([opcode.nopIn, opcode.textResponse, opcode.logoutResponse]);
  expect([...seen.difference(ofDiscovery)]).toEqual([opcode.loginResponse]);
  expect(await session.read(9)).toBe(0);
  session.socket.destroy();
});
