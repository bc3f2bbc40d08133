/** Long lists in pieces: a statement of the database takes a limited number of parameters. */

export const keysAtOnce = 500;

export const inChunks = <T>(all: readonly T[], size: number): (readonly T[])[] =>
  Array.from({ length: Math.ceil(all.length / size) }, (_, at) =>
    all.slice(at * size, (at + 1) * size),
  );
