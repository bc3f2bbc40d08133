import { expect, test } from 'vitest';
import { findOutcome, type Testimony } from './find-outcome.ts';

const at = (timeUs: number) => ({ timeUs, coordinator: 1 });
const nothing = Buffer.alloc(0);

/**
 * A device's history, newest first. `7` is a new value, `7<5` a rewrite of 5, and `7?` a copy. A
 * final `…` is a gap, and `-` stands for a device that does not answer.
 */
function testimonyOf(text: string, device: number): Testimony[] {
  if (text === '-') return [];
  const words = text.split(' ');
  const accepted = words
    .filter((word) => word !== '…')
    .map((word) => {
      const [version = 0, source = version] = word
        .split('<')
        .map((one) => Number.parseInt(one, 10));
      return { version: at(version), ...(!word.endsWith('?') && { source: at(source) }) };
    });
  const history = { accepted, isComplete: !words.includes('…') };
  const version = accepted[0]?.version ?? at(0);
  const row = {
    sort: '',
    version,
    deleted: false,
    meta: nothing,
    bytes: 0,
    bodyLength: 0,
    history,
  };
  return [{ device, row }];
}

// The attempt has version 5, and version 9 is chosen.
test.each([
  ['a majority had it', ['9 5', '9 5', '-'], 5],
  ['a majority had its rewrite', ['9 7<5 5', '9 7<5', '9'], 7],
  ['the chosen row is its rewrite', ['9<7 7<5', '9?', '-'], 9],
  ['a majority never had it', ['9 5', '9', '9'], 'never'],
  ['the chosen row is the rewrite of an older one', ['9<3', '9<3', '-'], 'never'],
  ['no version of it was on a majority', ['9 5', '9 7<5', '9'], 'never'],
  ['another replica knows the source of a copy', ['9 7', '9? 7?', '-'], 'never'],
  ['a copy of unknown source was on a minority', ['9 7?', '9', '9'], 'never'],
  ['the replicas that answer differ', ['9 5', '9', '-'], 'unknown'],
  ['a replica has forgotten', ['9 5', '9', '9 …'], 'unknown'],
  ['a replica lags, and may yet accept it', ['9 5', '9', '3'], 'unknown'],
  ['a replica lags, and may yet accept its rewrite', ['9 7<5', '9', '6'], 'unknown'],
  ['the source of the chosen row is unknown', ['9?', '9?', '9?'], 'unknown'],
  ['a majority had a copy of unknown source', ['9 7?', '9 7?', '9'], 'unknown'],
])('%s', (_, histories, expected) => {
  const testimonies = histories.flatMap(testimonyOf);
  const found = findOutcome({ attempt: at(5), chosen: at(9), testimonies, primaries: [[0, 1, 2]] });
  expect(found).toEqual(typeof expected === 'number' ? at(expected) : expected);
});

test.each([
  [['-', '9 5', '9', '9'], 'unknown'],
  [['-', '9', '9', '9'], 'never'],
])('a device that was no primary at the start cannot refute an attempt (%j)', (texts, expected) => {
  const primaries = [
    [0, 1, 2],
    [1, 2, 3],
  ];
  const testimonies = texts.flatMap(testimonyOf);
  expect(findOutcome({ attempt: at(5), chosen: at(9), testimonies, primaries })).toBe(expected);
});
