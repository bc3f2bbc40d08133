import { hash } from 'node:crypto';
import { expect, test } from 'vitest';
import { compile, type Filter, fields, flowsOf } from './compile.ts';

const numbers = (seed: number) => {
  let count = 0;
  return (below: number): number =>
    hash('md5', `${seed} ${count++}`, 'buffer').readUInt32BE() % below;
};
const range = (first: number, more = 0) => [{ first: BigInt(first), last: BigInt(first + more) }];
const allow = { action: 'allow', ip_version: 4, protocol: 'tcp' } as const;
const protocols = ['tcp', 'udp', 'icmp', null] as const;

test.each([1, 2, 3, 4, 5, 6, 7, 8])(
  'blocks what the first matching rule blocks, seed %i',
  (seed) => {
    const next = numbers(seed);
    const filters = Array.from(
      { length: 14 },
      (): Filter => ({
        ip_version: next(6) === 0 ? 6 : 4,
        action: (['deny', 'reject'] as const)[next(4)] ?? 'allow',
        protocol: protocols[next(4)] ?? null,
        ...Object.fromEntries(
          fields.filter(() => next(2)).map((field) => [field, range(next(6), next(4))]),
        ),
      }),
    );
    const regions = compile(filters)?.filter((one) => one.ip_version === 4);
    for (let count = 0; count < 200; count++) {
      const protocol = protocols[next(4)];
      const packet = fields.map((field) => ({
        field,
        value: BigInt(next(10)),
        bits: field.endsWith('Port') ? 16 : 32,
      }));
      const { action = 'deny' } =
        filters.find(
          (one) =>
            one.ip_version === 4 &&
            (one.protocol ?? protocol) === protocol &&
            packet.every(
              ({ field, value }) =>
                one[field]?.some(({ first, last }) => first <= value && value <= last) ?? true,
            ),
        ) ?? {};
      const hits = regions?.filter(
        (one) =>
          one.protocol === protocol &&
          packet.every(
            ({ field, value, bits }) =>
              one[field]?.some(
                ({ first, length }) => (first ^ value) >> BigInt(bits - length) === 0n,
              ) ?? true,
          ),
      );
      expect(hits?.map((one) => one.action)).toEqual(action === 'allow' ? [] : [action]);
    }
  },
);

test('100 unrelated rules need fewer than 200 flows each', () => {
  const next = numbers(1);
  const filters = Array.from({ length: 100 }, () => ({
    ...allow,
    ...Object.fromEntries(
      fields.map((field) => [field, range(next(field.endsWith('Port') ? 65_536 : 2 ** 32))]),
    ),
  }));
  expect(flowsOf(compile(filters) ?? expect.fail('refused'))).toBeLessThan(20_000);
});

test('rules that cross each other in all fields are refused', () => {
  const filters = Array.from({ length: 100 }, (_, at) => {
    const own = range(at * 601);
    return {
      ...allow,
      ...(at % 2 ? { source: own, destinationPort: own } : { destination: own, sourcePort: own }),
    };
  });
  expect(compile(filters)).toBeUndefined();
});
