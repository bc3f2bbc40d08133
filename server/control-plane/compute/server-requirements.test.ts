import { expect, it } from 'vitest';
import type { Operation } from '#cloud/operations';
import { preparation, refusedNetworks } from './server-requirements.ts';

const image = { reason: 'it is not built yet', verb: 'built', possible: true } as const;
const ended = (state: 'running' | 'failed', message?: string) =>
  ({ state, error: message === undefined ? undefined : { message } }) as Operation;

it('says that a preparation is under way', () => {
  expect(preparation({ ...image, last: ended('running'), byHand: '' })).toEqual({
    reason: 'it is not built yet',
    advice: 'it is being built: pileus operation list',
    coming: true,
  });
});

it('says why one failed, and does not let anybody wait for it', () => {
  const lack = preparation({ ...image, last: ended('failed', 'no space left'), byHand: '' });
  expect(lack).toMatchObject({ reason: 'it could not be built: no space left', coming: false });
});

it('says what to type where it cannot come by itself', () => {
  const lack = preparation({ ...image, possible: false, last: undefined, byHand: 'as root: …' });
  expect(lack).toMatchObject({ advice: 'as root: …', coming: false });
});

it('says why networks are refused, and nothing of those that nobody needs yet', () => {
  const why = { reason: 'the range is taken', advice: 'stop the other cloud' };
  expect(refusedNetworks({ status: () => ({ state: 'missing', ...why }) })).toEqual([
    { what: 'networks', ...why, coming: false },
  ]);
  expect(refusedNetworks({ status: () => ({ state: 'off' }) })).toEqual([]);
});
