/** Encodes a partition key's aggregate as an index value. */
import { emptySums, type Sums } from '../digest.ts';
import { append, begin, finish, numberAt } from './text-numbers.ts';

/** Undefined for an empty aggregate, which has no entry. */
export function encodeAggregate({ rows, bytes, low, high }: Sums): string | undefined {
  if (rows === 0 && bytes === 0 && low === 0 && high === 0) return undefined;
  begin();
  append(rows, 8);
  append(bytes, 8);
  append(low, 5);
  append(high, 5);
  return finish();
}

export function decodeAggregate(text: string | undefined): Sums {
  if (text === undefined) return emptySums();
  return {
    rows: numberAt(text, 0, 8),
    bytes: numberAt(text, 8, 8),
    low: numberAt(text, 16, 5),
    high: numberAt(text, 21, 5),
  };
}
