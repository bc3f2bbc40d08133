import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { Failure } from '#common';
import { withCode } from '#common/testing/failures';
import { isReclaimingSpace, Quorum, quorumFailure, thresholdsOf } from './quorum.ts';

describe('thresholds', () => {
  it('give the majority and the blocking count for each number of replicas', () => {
    for (let replicas = 1; replicas <= 16; replicas++) {
      const { majority, blocking } = thresholdsOf(replicas);
      expect(majority).toBe(Math.floor(replicas / 2) + 1);
      // A majority intersects every other majority and every blocking set.
      expect(2 * majority).toBeGreaterThan(replicas);
      expect(majority + blocking).toBe(replicas + 1);
    }
  });
});

type Fed = 'yes' | 'no' | 'failed';

function feed(quorum: Quorum<number>, device: number, what: Fed): void {
  if (what === 'yes') quorum.yes(device, device);
  else if (what === 'no') quorum.no({ timeUs: device + 1, coordinator: 1 });
  else quorum.failed(device, new Failure('unreachable', 'lost', 'Lost'));
}

describe('Quorum', () => {
  const fed = fc.array(fc.constantFrom<Fed>('yes', 'no', 'failed'), { minLength: 1, maxLength: 7 });

  it('succeeds as soon as a majority accepts, and is decided when all have replied', () => {
    fc.assert(
      fc.property(fed, fc.boolean(), (answers, patient) => {
        const quorum = new Quorum<number>(answers.length, { patient });
        let yes = 0;
        answers.forEach((what, device) => {
          feed(quorum, device, what);
          if (what === 'yes') yes += 1;
          expect(quorum.verdict() === 'enough').toBe(yes >= quorum.thresholds.majority);
        });
        expect(quorum.verdict()).not.toBe('wait');
      }),
    );
  });

  it('when patient, reports a rejection only if no replica can have accepted', () => {
    fc.assert(
      fc.property(fed, (answers) => {
        const quorum = new Quorum<number>(answers.length, { patient: true });
        answers.forEach((what, device) => {
          feed(quorum, device, what);
          const all = device === answers.length - 1;
          const dead = all && answers.every((answer) => answer === 'no');
          expect(quorum.verdict() === 'refused').toBe(dead);
        });
      }),
    );
  });

  it('counts a skipped or rejecting device as one without effect', () => {
    const quorum = new Quorum<number>(3, { patient: true });
    feed(quorum, 0, 'no');
    quorum.failed(1, new Failure('unreachable', 'device-aside', 'Aside'));
    expect(quorum.verdict()).toBe('wait');
    quorum.failed(2, new Failure('busy', 'device-full', 'Full'));
    expect(quorum.verdict()).toBe('refused');
  });

  it('when impatient, ends at the rejection that rules out a majority', () => {
    const quorum = new Quorum<number>(3);
    feed(quorum, 0, 'no');
    expect(quorum.verdict()).toBe('wait');
    feed(quorum, 1, 'no');
    expect(quorum.verdict()).toBe('refused');
  });

  it('keeps the newest version that a rejection reported', () => {
    const quorum = new Quorum<number>(3);
    quorum.no({ timeUs: 7, coordinator: 2 });
    quorum.no({ timeUs: 7, coordinator: 9 });
    quorum.no({ timeUs: 5, coordinator: 20 });
    expect(quorum.newestRefusal).toEqual({ timeUs: 7, coordinator: 9 });
  });

  it('still expects a reply when a failed device was replaced', () => {
    const quorum = new Quorum<number>(1);
    quorum.failed(0, new Error('gone'), true);
    expect(quorum.verdict()).toBe('wait');
    quorum.yes(5, 5);
    expect(quorum.verdict()).toBe('enough');
  });
});

describe('quorumFailure', () => {
  const lost = new Failure('unreachable', 'lost', 'Lost');
  const full = new Failure('busy', 'device-full', 'Full');
  const fenced = new Failure('denied', 'fenced', 'Fenced');

  it("is unreachable, and includes each device's error", () => {
    const failure = quorumFailure('write', [
      { device: 1, error: lost },
      { device: 2, error: full },
    ]);
    expect(failure).toMatchObject({ kind: 'unreachable', code: 'no-quorum' });
    expect(failure.message).toContain('device d2: Lost; device d3: Full');
    expect(failure.cause).toBeInstanceOf(AggregateError);
    expect(failure.message).toBe(
      `${failure.sentence} (write request; device d2: Lost; device d3: Full)`,
    );
    // Tenants are shown the sentence.
    expect(failure.sentence).not.toContain('d2');
  });

  it('passes on a failure that the caller can act on', () => {
    const all = quorumFailure(
      'write',
      [1, 2].map((device) => ({ device, error: full })),
    );
    expect(all).toMatchObject({ kind: 'busy', code: 'device-full' });
    const one = quorumFailure('blob', [
      { device: 1, error: lost },
      { device: 2, error: fenced },
    ]);
    expect(one).toMatchObject({ kind: 'denied', code: 'fenced' });
  });
});

const errors: Readonly<Record<string, unknown>> = {
  x: new Failure('unreachable', 'lost', 'Lost'),
  f: new Failure('busy', 'device-full', 'Full'),
  r: new Failure('busy', 'device-full', 'Full', { facts: { isReclaiming: true } }),
  b: new Failure('busy', 'too-many-waiting', 'Busy'),
  d: new Failure('denied', 'row-fenced', 'Fenced'),
  i: new Failure('invalid', 'row-too-large', 'Too large'),
  // Only a `Failure` says what happened, whatever fields another error has.
  D: { kind: 'denied', code: 'row-fenced' },
  F: { kind: 'busy', code: 'device-full', facts: { isReclaiming: true } },
};

/** `y` accepts, `n` rejects, `-` is pending, and the other letters are `errors`. */
function quorumOf(replies: string, patient = false): Quorum<number> {
  const quorum = new Quorum<number>(replies.length, { patient });
  for (const [device, reply] of [...replies].entries())
    if (reply in errors) quorum.failed(device, errors[reply]);
    else if (reply !== '-') feed(quorum, device, reply === 'y' ? 'yes' : 'no');
  return quorum;
}

it.each([
  // replies, impatient, patient
  ['xx-', 'indeterminate', 'indeterminate'],
  ['ff-', 'indeterminate', 'wait'],
  ['fff', 'indeterminate', 'indeterminate'],
  ['ddd', 'indeterminate', 'refused'],
  ['yd', 'indeterminate', 'indeterminate'],
  ['dd-', 'indeterminate', 'wait'],
  ['Dff', 'indeterminate', 'indeterminate'],
  ['DD-', 'indeterminate', 'indeterminate'],
  ['bbb', 'indeterminate', 'indeterminate'],
  ['nii', 'indeterminate', 'refused'],
  ['nnF', 'refused', 'indeterminate'],
  ['nx-', 'refused', 'wait'],
  ['nxx', 'indeterminate', 'indeterminate'],
  ['nx--', 'refused', 'wait'],
  ['nny', 'refused', 'indeterminate'],
])('the replies %s are %s, and %s when patient', (replies, ...verdicts) => {
  expect([false, true].map((patient) => quorumOf(replies, patient).verdict())).toEqual(verdicts);
});

it('a fenced request counts as a reply, and other failures do not', () => {
  const replied = ['yd-', 'yx-', 'yD-'].map((replies) => quorumOf(replies).hasMajorityReplied);
  expect(replied).toEqual([true, false, false]);
});

it('a quorum is full only if every reply says so', () => {
  const full = ['ff-', '---', 'ffy', 'ffb', 'ffF'].filter((replies) => quorumOf(replies).isFull);
  expect(full).toEqual(['ff-']);
});

it.each([
  ['ff', 'device-full', 'Delete data', false],
  ['fr', 'device-full', 'Retry later', true],
  ['bb', 'too-many-waiting', 'rejected', false],
  ['fd', 'row-fenced', 'rejected', false],
  ['fb', 'no-quorum', 'No quorum', false],
  ['fF', 'no-quorum', 'No quorum', false],
])('the failures %s are reported as %s', (replies, code, words, isReclaiming) => {
  const failure = quorumFailure('write', quorumOf(replies).failures);
  expect(failure).toEqual(withCode(code, words));
  expect(failure.facts.isReclaiming).toBe(isReclaiming || undefined);
  expect(isReclaimingSpace(errors.F)).toBe(false);
});
