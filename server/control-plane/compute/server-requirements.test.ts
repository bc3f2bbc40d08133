import { expect, it } from 'vitest';
import type { Operation } from '#core/operations';
import { describePreparation, missingNetworkRequirements } from './server-requirements.ts';

const image = { reason: 'it is not built yet', verb: 'built', possible: true } as const;
const ended = (state: 'running' | 'failed', message?: string) =>
  ({ state, error: message === undefined ? undefined : { message } }) as Operation;

it('reports an installation that is in progress', () => {
  expect(describePreparation({ ...image, last: ended('running'), byHand: '' })).toEqual({
    reason: 'it is not built yet',
    advice: 'it is being built: pileus operation list',
    coming: true,
  });
});

it('reports why an installation failed, and does not mark it as coming', () => {
  const lack = describePreparation({
    ...image,
    last: ended('failed', 'no space left'),
    byHand: '',
  });
  expect(lack).toMatchObject({ reason: 'it could not be built: no space left', coming: false });
});

it('gives the command to run where automatic installation is impossible', () => {
  const lack = describePreparation({
    ...image,
    possible: false,
    last: undefined,
    byHand: 'as root: …',
  });
  expect(lack).toMatchObject({ advice: 'as root: …', coming: false });
});

it('reports why networks failed to start, and nothing while none is needed', () => {
  const why = { reason: 'the range is taken', advice: 'stop the other cloud' };
  expect(missingNetworkRequirements({ status: () => ({ state: 'missing', ...why }) })).toEqual([
    { what: 'networks', ...why, coming: false },
  ]);
  expect(missingNetworkRequirements({ status: () => ({ state: 'off' }) })).toEqual([]);
});
