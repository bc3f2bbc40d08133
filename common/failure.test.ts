import { describe, expect, test } from 'vitest';
import { Failure, firstErrorOf, isFailure, messageOf, systemCodeOf } from './failure.ts';

describe('Failure', () => {
  test('appends its facts to the message, except undefined ones and flags', () => {
    const failure = new Failure('busy', 'disk-full', 'The disk is full', {
      facts: { path: '/d', free: 0, why: undefined, isReclaiming: true },
    });
    expect(failure.message).toBe('The disk is full path=/d free=0');
    expect(failure.sentence).toBe('The disk is full');
    const facts = { why: 'No such group' };
    const worded = new Failure('invalid', 'refused', facts.why, { facts, worded: true });
    expect([worded.message, worded.sentence, worded.facts]).toEqual([facts.why, facts.why, facts]);
    expect(isFailure(failure, 'busy')).toBe(true);
    expect(isFailure(failure, 'invalid')).toBe(false);
    expect(isFailure(new Error('no'))).toBe(false);
  });

  test('systemCodeOf finds the code in nested causes', () => {
    const cause = Object.assign(new Error('ENOSPC: no space'), { code: 'ENOSPC' });
    expect(systemCodeOf(new Failure('busy', 'disk-full', 'Full', { cause }))).toBe('ENOSPC');
    expect(systemCodeOf(new Error('plain'))).toBeUndefined();
    expect(messageOf('text')).toBe('text');
  });
});

test('failed clean-ups do not hide the first error or its code', () => {
  const first = Object.assign(new Error('no space'), { code: 'ENOSPC' });
  const error = new SuppressedError(new Error('b'), new SuppressedError(new Error('a'), first));
  expect([firstErrorOf(error), systemCodeOf(error)]).toEqual([first, 'ENOSPC']);
});

test('the message of a failed clean-up names the earlier error too', () =>
  expect(messageOf(new SuppressedError(new Error('cannot close'), new Error('disk full')))).toBe(
    'disk full; the clean-up then failed: cannot close',
  ));
