import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import { expect, onTestFinished, test } from 'vitest';
import { Failure, seededRandom, VirtualClock } from '#common';
import { withCode } from '#common/testing/failures';
import { joinSecretOf, joinSecrets } from './peer-secret.ts';
import { findPeers, PeerMeeting, type PeerState, statementOf } from './peers.ts';

const secret = 's'.repeat(32);
const all = ['a.example', 'b.example', 'c.example'];
const empty: PeerState = { state: 'empty', authority: null };
const formed: PeerState = { state: 'formed', authority: 'f'.repeat(64) };

type Answer = (nonce: string) => unknown;
const stating =
  (self: string, state: PeerState, own = secret): Answer =>
  (nonce) =>
    statementOf({ all, self, secret: () => own }, nonce, state);

/** Runs a few rounds. A peer without an answer is down. */
async function meet(
  self: string,
  answers: Record<string, Answer>,
  { hasApplied = false, refusals = 0 } = {},
) {
  const clock = new VirtualClock();
  const joins: string[] = [];
  const lines: string[] = [];
  const meeting: PeerMeeting = new PeerMeeting({
    peers: { all, self, secret: () => secret },
    clock,
    random: seededRandom(1),
    hasApplied: () => hasApplied,
    report: (line) => lines.push(line),
    ask: async (host, nonce) => answers[host]?.(nonce) ?? Promise.reject(new Error('down')),
    join: async (host) => {
      expect(meeting.state.state).toBe('joining');
      if (joins.push(host) <= refusals) throw new Failure('busy', 'services-starting', 'No quorum');
    },
  });
  let outcome = 'waits';
  void meeting.run().then((result) => {
    outcome = result;
  });
  for (let round = 0; round < 5; round++) {
    await setImmediate();
    clock.step();
  }
  return { outcome, joins, lines };
}

const b = { 'b.example': stating('b.example', empty) };
const c = { 'c.example': stating('c.example', empty) };

test('only the first peer founds the cluster, when all others are empty', async () => {
  expect((await meet('a.example', { ...b, ...c })).outcome).toBe('founds');
  expect(await meet('b.example', { 'a.example': stating('a.example', empty), ...c })).toEqual({
    outcome: 'waits',
    joins: [],
    lines: ['waiting for a.example to found the cluster'],
  });
});

test.each<[string, Answer]>([
  ['is down', () => undefined],
  ['is joining', stating('c.example', { ...empty, state: 'joining' })],
  ['has another secret', stating('c.example', empty, 'x'.repeat(32))],
  ['has the address of an empty one in DNS', stating('b.example', empty)],
  ['repeats an old statement', () => stating('c.example', empty)('00')],
  ['is another program', () => '<html>'],
])('the first peer founds nothing while another %s', async (_, answer) => {
  const { outcome, lines } = await meet('a.example', { ...b, 'c.example': answer });
  expect(outcome).toBe('waits');
  expect(lines).toEqual([expect.stringMatching(/^waiting for the peers c.example \(/)]);
});

test('the first peer founds nothing in a folder that has begun to join', async () => {
  const { outcome, lines } = await meet('a.example', { ...b, ...c }, { hasApplied: true });
  expect([outcome, ...lines]).toEqual(['waits', expect.stringContaining('empty the data folder')]);
});

test('the first peer joins a cluster that exists, however often that refuses', async () => {
  const answers = { ...b, 'c.example': stating('c.example', formed) };
  expect(await meet('a.example', answers, { refusals: 2 })).toEqual({
    outcome: 'joined',
    joins: ['c.example', 'c.example', 'c.example'],
    lines: ['cannot join through c.example yet: No quorum'],
  });
});

test('a machine finds its own entry by --host or by its host name', () => {
  const settings = { peers: all, peerSecretFile: '/secret' };
  const own = (host: string, hostName: string) => findPeers(settings, { host, hostName })?.self;
  expect(own('0.0.0.0', 'B')).toBe('b.example');
  expect(own('c.example', 'b')).toBe('c.example');
  expect(() => own('0.0.0.0', 'd')).toThrow(
    withCode('bad-settings', 'Exactly one entry of cloud.peers'),
  );
  const machine = { host: 'a.example', hostName: 'a' };
  expect(() => findPeers({ ...settings, peerSecretFile: '' }, machine)).toThrow(
    withCode('bad-settings', 'peerSecretFile'),
  );
});

test('the peer secret stands for a token, unless it is short or not configured', () => {
  const folder = fs.mkdtempSync(join(tmpdir(), 'peers-'));
  onTestFinished(() => fs.rmSync(folder, { recursive: true }));
  const path = join(folder, 'secret');
  const refuse = () => {
    throw new Error('no such token');
  };
  const check = (file: string, shown: string) => () =>
    joinSecrets({ check: refuse, use: refuse }, file).check(joinSecretOf(shown), 'a:8080');
  fs.writeFileSync(path, `${secret}\r\n`);
  expect(check(path, secret)).not.toThrow();
  expect(check(path, 'other')).toThrow('no such token');
  expect(check('', '')).toThrow('no such token');
  fs.writeFileSync(path, 'short');
  expect(check(path, 'short')).toThrow(withCode('bad-settings', 'at least 32 characters'));
});

test('statements and the join secret have the format of version 1', () => {
  const path = join(import.meta.dirname, '../../golden/peer-statement-1.json');
  const golden = JSON.parse(fs.readFileSync(path, 'utf8'));
  expect(stating(golden.host, formed, golden.secret)(golden.nonce)).toEqual(golden.statement);
  expect(joinSecretOf(golden.secret)).toBe(golden.joinSecret);
});
