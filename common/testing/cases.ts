/** The number of cases in randomized tests: few by default, all with `--thorough`. */

const thorough = process.env.PILEUS_TEST_THOROUGH === '1';

export const casesOf = ({
  usual,
  all,
}: {
  readonly usual: number;
  readonly all: number;
}): number => (thorough ? all : usual);

/** 1, 2, 3 …, or those of `PILEUS_TEST_SEEDS=FIRST-LAST`. */
export function seedsOf(counts: Parameters<typeof casesOf>[0]): number[] {
  const range = process.env.PILEUS_TEST_SEEDS ?? `1-${casesOf(counts)}`;
  const [first = 1, last = first] = range.split('-').map(Number);
  if (!/^\d+(-\d+)?$/.test(range) || last < first)
    throw new Error(`PILEUS_TEST_SEEDS is one seed or FIRST-LAST, not ${range}`);
  return Array.from({ length: last - first + 1 }, (_, at) => first + at);
}
