import { expect, test } from 'vitest';
import { openRoles } from './open-roles.ts';

test('a stop closes the role that is opening, and opens no further one', async () => {
  const opened = new AsyncDisposableStack();
  const events: unknown[] = [];
  const role = (name: string) => async (_member: unknown, own: AsyncDisposableStack) => {
    if (name === 'second') await opened.disposeAsync();
    events.push(`open ${name}`);
    own.defer(() => void events.push(`close ${name}`));
  };
  const onFailure = (error: unknown) => events.push(error);
  await openRoles(['first', 'second', 'third'].map(role), { member: {}, onFailure }, opened);
  expect(events).toEqual(['open first', 'close first', 'open second', 'close second']);
});
