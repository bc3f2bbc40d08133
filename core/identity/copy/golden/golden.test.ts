/** A version 1 identity copy, with the results that identity returned when it was written. */
import * as fs from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import {
  MemoryDisk,
  noObservers,
  replaceWhole,
  silentLogger,
  systemRandom,
  VirtualClock,
} from '#common';
import { IdentityFollower } from '../../follower.ts';
import type { TokenInfo } from '../../tokens/signed-tokens.ts';

const read = (name: string) => fs.readFileSync(join(import.meta.dirname, name));

const summary = ({ user, scope, roles }: TokenInfo) =>
  `${user.name} in ${'name' in scope ? scope.name : scope.kind} as ${roles.map(({ name }) => name)}`;

test('version 1 is read', async () => {
  const golden = JSON.parse(read('identity-copy-1.json').toString());
  const disk = new MemoryDisk();
  await replaceWhole(disk, '/copy', read('identity-copy-1.bin'));
  await replaceWhole(disk, '/key', Buffer.from(golden.sealingKey, 'hex'));
  const unneeded = async () => expect.unreachable('the control plane is not needed');
  const follower = new IdentityFollower({
    disk,
    path: '/copy',
    sealingKeyPath: '/key',
    verifiedMax: 0,
    isShared: false,
    clock: new VirtualClock(golden.nowUs),
    random: systemRandom,
    log: silentLogger,
    observers: noObservers,
    source: { publishIdentity: unneeded, logIn: unneeded, validateLentToken: unneeded },
  });
  const request = { service: 'object-store', method: 'GET', path: '/v1/AUTH_p/c' };
  const found: Record<string, string | null> = {};
  for (const token of Object.keys(golden.tokens)) {
    const info = await follower.validateToken(token, request);
    found[token] = info === undefined ? null : summary(info);
  }
  for (const key of Object.keys(golden.keys))
    found[key] = (await follower.s3Secret(key))?.secretKey ?? null;
  expect(found).toEqual({ ...golden.tokens, ...golden.keys });
  await follower.close();
});
