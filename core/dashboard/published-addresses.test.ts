import type { IncomingMessage } from 'node:http';
import { expect, test } from 'vitest';
import { withCode } from '#common/testing/failures';
import { publishedAt, sharedObjectPath } from './published-addresses.ts';

const s3 = { endpoint: 'http://127.0.0.1:8081', region: 'us-east-1' };
const listener = (isWildcard: boolean, isStated = false) => ({
  s3,
  dashboard: { isWildcard, port: 8083 },
  isStated: { s3: isStated, swift: isStated },
});

test("the cloud's own addresses are shown if they are reachable, or the operator has set them", () => {
  expect(publishedAt(listener(false), 'http://localhost:8083')).toEqual({ s3 });
  expect(publishedAt(listener(true, true), 'http://nas:9001')).toEqual({ s3 });
});

test.each([
  ['http://nas:8083', 'http://nas:8081', false],
  ['http://[::1]:9001', 'http://[::1]:9000', true],
])('in a container seen at %s, links use that address', (origin, endpoint, isGuessed) => {
  expect(publishedAt(listener(true), origin)).toMatchObject({
    s3: { endpoint, isGuessed },
    sharedUrl: `${origin}/shared/v1/`,
  });
});

test('a link is only for downloads, and never loads as code', () => {
  const pathOf = (method: string, headers = {}) =>
    sharedObjectPath({ method, headers, url: '/shared/v1/AUTH_a/b/c?d' } as IncomingMessage);
  expect(pathOf('GET', { 'sec-fetch-dest': 'image' })).toBe('/object-store/v1/AUTH_a/b/c?d');
  expect(() => pathOf('PUT')).toThrow(withCode('method-not-allowed'));
  for (const destination of ['script', 'serviceworker', 'style'])
    expect(() => pathOf('GET', { 'sec-fetch-dest': destination })).toThrow(
      withCode('method-not-allowed'),
    );
});
