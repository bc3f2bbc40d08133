import { beforeEach, expect, test } from 'vitest';
import { VirtualClock } from '#common';
import { cacheAuthenticator } from './auth-cache.ts';
import type { Authenticator, Identity } from './authenticator.ts';

const identity: Identity = {
  userId: 'u',
  userName: 'user',
  projectId: 'p',
  projectName: 'project',
  domainId: 'default',
  domainName: 'Default',
  roles: ['member'],
  reseller: false,
  expiresMs: undefined,
};

let clock: VirtualClock;
let asked: number;
let isCurrent: boolean;
let revoke: () => void;
let known: Map<string, Identity>;
let gate: Promise<void>;
let cached: ReturnType<typeof cacheAuthenticator>;

beforeEach(() => {
  clock = new VirtualClock();
  asked = 0;
  isCurrent = true;
  revoke = () => undefined;
  known = new Map([['good', identity]]);
  gate = Promise.resolve();
  const inner: Authenticator = {
    authenticatePassword: async () => undefined,
    validateToken: async (token) => {
      asked += 1;
      const found = known.get(token);
      await gate;
      return found;
    },
    s3Secret: async (key) => {
      asked += 1;
      const found = known.get(key);
      return found && { secret: 's', identity: found };
    },
    findOwner: async ({ id }) => known.get(id) && { id, displayName: id },
    isCurrent: () => isCurrent,
    isProjectOpen: async () => true,
    onRevoked: (listener) => {
      revoke = listener;
      return () => {
        revoke = () => undefined;
      };
    },
  };
  cached = cacheAuthenticator(inner, clock, { authCacheMs: 1_000, authCacheMax: 2 });
});

test('a token is validated once per cache lifetime', async () => {
  for (let n = 0; n < 3; n++) expect(await cached.validateToken('good')).toBe(identity);
  expect(asked).toBe(1);
  await clock.advance(1_001);
  await cached.validateToken('good');
  expect(asked).toBe(2);
  await cached.s3Secret('good');
  await cached.s3Secret('good');
  expect(asked).toBe(3);
});

test('invalid tokens are not cached, and oversized ones are not even validated', async () => {
  expect(await cached.validateToken('bad')).toBeUndefined();
  expect(await cached.validateToken('bad')).toBeUndefined();
  expect(asked).toBe(2);
  expect(await cached.validateToken('x'.repeat(10_000))).toBeUndefined();
  expect(asked).toBe(2);
});

test('a revocation takes effect immediately, even for a validation in progress', async () => {
  await cached.validateToken('good');
  known.delete('good');
  revoke();
  expect(await cached.validateToken('good')).toBeUndefined();
  known.set('good', identity);
  let open: (() => void) | undefined;
  gate = new Promise((resolve) => {
    open = resolve;
  });
  const underWay = cached.validateToken('good');
  known.delete('good');
  revoke();
  open?.();
  await underWay;
  expect(await cached.validateToken('good')).toBeUndefined();
});

test('the cache is bypassed while revocations may have been missed', async () => {
  const answers = async () => [
    await cached.validateToken('good'),
    await cached.s3Secret('good'),
    await cached.findOwner?.({ id: 'good' }),
  ];
  const before = await answers();
  known.delete('good');
  expect(await answers()).toEqual(before);
  isCurrent = false;
  expect(await answers()).toEqual([undefined, undefined, undefined]);
});

test('an expired token is refused even if it is cached', async () => {
  known.set('short', { ...identity, expiresMs: clock.nowUs() / 1000 + 500 });
  expect(await cached.validateToken('short')).toBeDefined();
  await clock.advance(600);
  expect(await cached.validateToken('short')).toBeUndefined();
});

test('the oldest entries are evicted', async () => {
  for (const name of ['a', 'b', 'c']) known.set(name, identity);
  for (const name of ['a', 'b', 'c', 'a']) await cached.validateToken(name);
  expect(asked).toBe(4);
});
