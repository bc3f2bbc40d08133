import { expect, test } from 'vitest';
import { patternInWords } from './pattern-words.ts';

test.each([
  ['\\S', 'must not be blank'],
  ['^[^,/]*$', 'must consist of characters other than ",", "/"'],
  ['^[A-Z0-9_]+$', 'must consist of one or more characters among capital letters, digits, "_"'],
  [
    '^[a-zA-Z0-9-_:. ]{1,255}$',
    'must consist of 1 to 255 characters among letters, digits, spaces, "-", "_", ":", "."',
  ],
  ['^(100|[0-9]{1,2})%$', 'is not in the format of this field'],
])('the pattern %s is explained without being shown', (pattern, words) => {
  expect(patternInWords(pattern)).toBe(words);
});
