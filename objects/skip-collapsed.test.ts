import { expect, test } from 'vitest';
import { skipCollapsed } from './accounts/accounts.ts';

test('a marker that is a collapsed prefix skips all names under it', () => {
  expect(skipCollapsed({ delimiter: '/', marker: 'a/' })).toEqual({ delimiter: '/', from: 'a0' });
  expect(skipCollapsed({ delimiter: '/', marker: 'a/b' })).toEqual({
    delimiter: '/',
    marker: 'a/b',
  });
  expect(skipCollapsed({ delimiter: '/', marker: 'a/', prefix: 'a/' })).toMatchObject({
    marker: 'a/',
  });
});
