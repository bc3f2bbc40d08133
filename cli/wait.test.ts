import { expect, test } from 'vitest';
import { Failure } from '#common';
import { withCode } from '#common/testing/failures';
import { waitFor } from './wait.ts';

test('a wait outlasts a connection that ends during a call, but no other failure', async () => {
  const failures = [
    new Failure('unreachable', 'process-ended', 'The connection ended'),
    new Failure('denied', 'member-removed', 'This member was removed'),
  ];
  const waiting = waitFor(1, () => Promise.reject(failures.shift()));
  await expect(waiting).rejects.toThrow(withCode('member-removed'));
});
