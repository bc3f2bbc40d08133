import { expect, test } from 'vitest';
import { canonicalForm } from './canonical-form.ts';

test.each([
  ['<a><b>1</b><c>2</c></a>', '<?xml version="1.0"?><a xmlns="x">\n <c>2</c>\n <b>1</b></a>'],
  ['<a><b>1</b></a>', '<a><b>1</b><c><d/></c></a>'],
  ['<a><b>1</b></a>', '<a><b>1</b><ExpiredObjectAllVersions>false</ExpiredObjectAllVersions></a>'],
  ['<a>&quot;&apos;\t</a>', '<a>&#34;&#39;&#x9;</a>'],
  ['{"a":["1","2"],"b":"3"}', '{"b": ["3"], "a": ["2", "1"]}'],
])('%j has the form of %j', (one, other) => {
  expect(canonicalForm(one)).toBe(canonicalForm(other));
});

const pairs = (one: number, other: number) =>
  `<a><b><c>x</c><d>${one}</d></b><b><c>y</c><d>${other}</d></b></a>`;

test.each([
  [pairs(1, 2), pairs(2, 1)],
  ['<a><b><d>1</d></b></a>', '<a><c><d>1</d></c></a>'],
  ['<a><b>x </b></a>', '<a><b>x</b></a>'],
  ['<a><b> </b></a>', '<a><b></b></a>'],
  ['<a><b>1</b></a>', '<a><b>1</b><ExpiredObjectAllVersions>true</ExpiredObjectAllVersions></a>'],
  ['<a>01</a>', '<a>1</a>'],
  ['<a>&amp;lt;</a>', '<a>&lt;</a>'],
  ['{"a":["","x"]}', '{"a":["x"]}'],
  ['<a', '<b'],
])('%j differs from %j', (one, other) => {
  expect(canonicalForm(one)).not.toBe(canonicalForm(other));
});
