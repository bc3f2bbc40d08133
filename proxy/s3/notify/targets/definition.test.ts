import { expect, test } from 'vitest';
import { withCode } from '#common/testing/failures';
import { addressOf } from './address.ts';
import { changed, shownUrl, type TargetChange } from './definition.ts';

const defined = (change: TargetChange) => changed(undefined, change, 7);

test.each<[TargetChange, string]>([
  [{ url: 'kafka://app:secret@host' }, 'a topic'],
  [{ url: 'kafka:///topic' }, 'the host or the port'],
  [{ url: 'kafka://host/topic?sasl=plain' }, 'no user'],
  [{ url: 'kafka://app:secret@host/topic?sasl=secret' }, 'plain or scram-sha-256 or scram-sha-512'],
  [{ url: 'kafka://host/topic?server=other:secret' }, 'the host or the port'],
  [{ url: 'nats://host/uploads.*' }, 'a subject'],
  [{ url: 'nats://host/a%0D%0APUB' }, 'a subject'],
  [{ url: 'nats://host/a?secret=1' }, 'unknown option'],
  [{ url: 'amqp://app:secret@host/' }, '?queue=NAME'],
  [{ url: 'amqp://host/?queue=a&exchange=b' }, '?queue=NAME'],
  [{ url: 'mqtt://host/a/%2B' }, 'without wildcards'],
  [{ url: 'mqtt://:secret@host/a' }, 'no user'],
  [{ url: 'mqtt://host/a', token: 'secret' }, 'cannot have a token'],
  [{ url: 'mqtt://host/a', ca: 'secret' }, 'mqtts://'],
  [{ url: 'mqtts://host/a', cert: 'secret' }, 'together'],
  [{ url: 'https://host/', credentials: 'secret' }, 'for NATS'],
  [{}, 'needs a URL'],
])('%j is refused without its secret', (change, cause) => {
  expect(() => defined(change)).toThrow(withCode('bad-input', cause));
  expect(() => defined(change)).not.toThrow('secret');
});

test('an address has the usual port of its scheme, and further servers', () => {
  expect(addressOf('kafkas://a%40b@[::1]/topic?server=other:1')).toMatchObject({
    ...{ kind: 'kafka', isSecure: true, user: 'a@b', path: 'topic' },
    servers: [
      { host: '::1', port: 9093 },
      { host: 'other', port: 1 },
    ],
  });
  expect(addressOf('nats://host/a')).toMatchObject({ kind: 'nats', isSecure: false });
});

test.each([
  ['https://app:secret@host/hook#format=minio', 'https://app@host/hook'],
  ['https://secret@host/?code=secret&secret', 'https://***@host/?code=***&***'],
  ['https://host/receiver/secret-secret-secret', 'https://host/receiver/***'],
  ['redis://:secret@host/a?password=secret', 'redis://host/a?password=***'],
  ['amqp://app:secret@host/?queue=a', 'amqp://app@host/?queue=a'],
])('%s is shown as %s', (url, shown) => {
  expect(shownUrl(defined({ url }))).toBe(shown);
});

test('a change keeps what it does not name, but no secret for another kind of receiver', () => {
  const first = defined({ url: 'nats://app:secret@host/a', audit: true });
  expect(first).toMatchObject({ password: 'secret', projects: [], auditSinceUs: 7 });
  const moved = changed(first, { url: 'nats://app@other/a', audit: true }, 9);
  expect(moved).toEqual({ ...first, url: 'nats://app@other/a' });
  expect(changed(first, { url: 'https://host/' }, 9).password).toBeUndefined();
  expect(changed(first, { password: '' }, 9).password).toBeUndefined();
  expect(changed(first, { audit: false }, 9).auditSinceUs).toBeUndefined();
});
