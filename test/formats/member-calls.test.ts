/** The calls between members, against the frames and names of release 20d41286d. */
import * as fs from 'node:fs';
import { join } from 'node:path';
import { duplexPair } from 'node:stream';
import { expect, test } from 'vitest';
import { Failure } from '#common';
import { until } from '#common/testing/until';
import { alpn, memberServerName } from '#membership/cluster-port';
import { FrameReader } from '#wire/rpc/frames';
import { RpcChannel } from '#wire/rpc/rpc-channel';
import { converse } from './member-conversation.ts';
import { offeredServices } from './member-services.ts';

const root = join(import.meta.dirname, '../..');
const read = (path: string) => fs.readFileSync(join(root, path), 'utf8');
const golden: {
  readonly alpn: string;
  readonly serverName: string;
  /** Frames in hexadecimal. */
  readonly caller: string[];
  readonly member: string[];
  readonly release: string;
  readonly services: Record<string, string[]>;
} = JSON.parse(read('test/formats/golden/member-calls-1.json'));
const offered = offeredServices(root);

/** Compares messages, since V8 can encode an array in two ways. `release` can come at any time. */
const messagesIn = (bytes: Buffer): unknown[] =>
  [...new FrameReader().read(bytes)].filter(
    (one) => Reflect.get(Object(one), 'type') !== 'release',
  );
const goldenMessages = (frames: string[]) => messagesIn(Buffer.from(frames.join(''), 'hex'));

test('both sides send the messages that the previous release sends', async () => {
  const { caller, member, thrown, errors } = await converse({ Link: RpcChannel, Failure });
  expect(messagesIn(caller)).toStrictEqual(goldenMessages(golden.caller));
  expect(messagesIn(member)).toStrictEqual(goldenMessages(golden.member));
  // The previous release cannot read a later version of V8's format.
  expect(caller.toString('hex', 4, 6)).toBe(golden.release.slice(8, 12));
  expect(thrown).toMatchObject({ kind: 'missing', code: 'no-such-node', facts: { name: 'b' } });
  expect(errors).toEqual([]);
});

test('a release frame of the previous release frees its reference', async () => {
  const [near, far] = duplexPair();
  const onError = (error: unknown) => expect.unreachable(String(error));
  const link = new RpcChannel(far, { peer: 'peer', root: async () => () => 1, onError });
  near.resume().write(Buffer.from(golden.caller[0] ?? '', 'hex'));
  await until(() => expect(link.lentCount).toBe(1));
  near.write(Buffer.from(golden.release, 'hex'));
  await until(() => expect(link.lentCount).toBe(0));
  link.close();
});

test('the TLS handshake uses the names of the previous release', () => {
  expect([alpn.member, memberServerName]).toEqual([golden.alpn, golden.serverName]);
});

test('every service and method of the previous release is still offered', () => {
  for (const [service, methods] of Object.entries(golden.services))
    expect(offered[service], service).toEqual(expect.arrayContaining(methods));
});

test('the format page lists exactly the services and methods that are offered', () => {
  const [, table = ''] = read('docs/formats/member-calls.md').split(/^## (?:Services|Streams)$/m);
  const rows = [...table.matchAll(/^\| `([\w-]+)` \| (.+?) \|/gm)].map(
    ([, service, methods = '']) => [service, methods.match(/\w+/g)?.sort()],
  );
  expect(Object.fromEntries(rows)).toEqual(offered);
});
