import { hash } from 'node:crypto';
import { expect, test } from 'vitest';
import { claimInvitation } from './invitations.ts';

test('a removed region cannot return with the token that it joined with', () => {
  const claim = (createdUs: number) => {
    const untilUs = createdUs + 3_600_000_000;
    const invitations = [{ secretHash: hash('sha256', 's'), untilUs, usedBy: 'f' }];
    const removed = [{ id: '1', name: 'oslo', fingerprint: 'f', successor: 'paris', atUs: 20 }];
    const directory = { id: 'd', regions: [], removed, home: { name: 'paris', term: 1 } };
    return claimInvitation({ invitations, directory }, { secret: 's', fingerprint: 'f' }, 40);
  };
  expect(() => claim(10)).toThrow(/already used/);
  expect(claim(30)).toHaveLength(1);
});
