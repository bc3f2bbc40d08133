/** Small tools of the tests that measure. */

export const upTo = (length: number): number[] => Array.from({ length }, (_, at) => at);

export const percentile = (values: readonly number[], share: number): number =>
  values.toSorted((a, b) => a - b)[Math.ceil(values.length * share) - 1] ?? Number.NaN;

export const report = (line: string): boolean => process.stdout.write(`${line}\n`);
