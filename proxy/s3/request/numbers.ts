/** Integer query parameters. */
import { invalidArgument } from '../reply/s3-failure.ts';

export interface NumberBounds {
  readonly name: string;
  readonly min: number;
  readonly max: number;
}

/** Undefined if absent or empty. Throws `InvalidArgument` if malformed or out of range. */
export function numberParameter(
  query: ReadonlyMap<string, string>,
  { name, min, max }: NumberBounds,
): number | undefined {
  const text = query.get(name);
  if (text === undefined || text === '') return undefined;
  if (!/^-?\d{1,15}$/.test(text))
    throw invalidArgument(name, text, `Provided ${name} not an integer or within integer range`);
  const value = Number(text);
  if (value < min || value > max)
    throw invalidArgument(
      name,
      text,
      `Argument ${name === 'max-keys' ? 'maxKeys' : name} must be an integer between ${min} and ${max}`,
    );
  return value;
}

/** Accepts up to 2^31-1 for `max-keys` and similar parameters, and caps it at 1,000. */
export function pageLimit(query: ReadonlyMap<string, string>, name: string): number {
  return Math.min(numberParameter(query, { name, min: 0, max: 2_147_483_647 }) ?? 1000, 1000);
}
