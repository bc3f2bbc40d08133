/** Reads the files of `fuzz.test.ts` in a thread, whose heap can be capped. */
import assert from 'node:assert/strict';
import { parentPort, workerData } from 'node:worker_threads';
import { isFailure, seededRandom } from '#common';
import { parseTenants, renderTenants } from '../tenants-file.ts';

const sample = `x-base: &base {quota: 1.5GiB, versioning: on}
users:
  ann: {roles: {shop: member}, keys: {ann-key: {name: a key, expires: 2030-01-01, suspended: true}}}
projects:
  shop:
    quotas: {objectBytes: 1TiB, bandwidth: 100Mbit/s}
    buckets:
      goods:
        <<: *base
        cors: [https://a.example]
        tags: {team: "a b"}
        lifecycle:
          old: {prefix: tmp/, expireDays: 7}
        policy:
          Statement:
            - {Effect: Deny, Principal: "*", Action: s3:*, Resource: arn:aws:s3:::goods/a/*}
      other:
        policy: |
          {"Statement": [{"Effect": "Allow", "Resource": "arn:aws:s3:::other/b"}]}
    volumes:
      db: {size: 10GiB, retention: 7d, snapshots: {daily: 7}}
`;

const pieces = [
  ...'[]{},:#&*!|>%@`"\'\\?- \t\n~0.“\u00a0\u2068\u2028\x1b\x85\ufeff\u{1f600}',
  ...['\n---\n', '\n...\n', '<<: ', '*base', '&base ', '!!str ', 'null', '__proto__', '"\\ud800"'],
];

/** Aliases may repeat values, up to what a file of the largest size could spell out. */
const exportCharactersMax = 40_000_000;

function outcomeOf(text: string): string {
  let exported: string;
  try {
    exported = renderTenants(parseTenants(text, 'tenants.yaml', {}).tenants);
  } catch (error) {
    if (!isFailure(error) || error.code !== 'bad-tenants-file')
      throw new Error(text, { cause: error });
    assert(error.message.length < 20_000, text);
    return error.message;
  }
  assert(exported.length < exportCharactersMax, text);
  assert.equal(renderTenants(parseTenants(exported, 'exported.yaml', {}).tenants), exported);
  return 'accepted';
}

const random = seededRandom(workerData);

function damaged(text: string): string {
  const [at, from] = [random.below(text.length), random.below(text.length)];
  const piece = pieces[random.below(pieces.length)] ?? '';
  const inserts = [
    '',
    piece,
    piece,
    piece.repeat(2_000),
    text.slice(from, from + random.below(60)),
  ];
  return (
    text.slice(0, at) + inserts[random.below(inserts.length)] + text.slice(at + random.below(3))
  );
}

const counts = { accepted: 0, refused: 0 };
for (let round = 0; round < 1_500; round++) {
  const text = Array.from({ length: 1 + random.below(3) }).reduce(damaged, sample);
  counts[outcomeOf(text.toWellFormed()) === 'accepted' ? 'accepted' : 'refused']++;
}

const numbered = (length: number, line: (at: number) => string) =>
  Array.from({ length }, (_, at) => line(at)).join('');

const oversized = {
  list: outcomeOf(`[${'a,'.repeat(2_000_000)}]`),
  commas: outcomeOf(`[${','.repeat(500_000)}]`),
  lines: outcomeOf('\n'.repeat(30_000_000)),
  block: outcomeOf(`a: |\n${' a\n'.repeat(5_000_000)}`),
  fields: outcomeOf(numbered(20_000, (at) => `f${at}: 1\n`)),
  text: outcomeOf(
    `a: &a ${'x'.repeat(100_000)}\nb: &b [${'*a,'.repeat(100)}]\nc: [${'*b,'.repeat(100)}]`,
  ),
  merges: outcomeOf(
    `a: &a {${numbered(10_000, (at) => `k${at}: 1,`)}}\nb: [${'{<<: *a},'.repeat(10_000)}]`,
  ),
};

parentPort?.postMessage({ ...counts, oversized });
