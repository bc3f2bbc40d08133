/** YAQL's library, except dates and `random` (not repeatable), infinite sequences and `call`. */
import { collections } from './collections.ts';
import { control } from './control.ts';
import { numbers } from './numbers.ts';
import { queries } from './queries.ts';
import { regexes } from './regexes.ts';
import { strings } from './strings.ts';

export const library = Map.groupBy(
  [...queries, ...collections, ...strings, ...regexes, ...numbers, ...control],
  ({ name }) => name,
);
