/** Splits long lists to stay within the parameter limit of a SQL statement. */

export const keysAtOnce = 500;

export const inChunks = <T>(all: readonly T[], size: number): (readonly T[])[] =>
  Array.from({ length: Math.ceil(all.length / size) }, (_, at) =>
    all.slice(at * size, (at + 1) * size),
  );
