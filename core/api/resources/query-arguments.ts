/** Strict parsing of query parameters. */
import { invalid } from '../failures.ts';

export function refuseUnknownArguments(query: URLSearchParams, known: readonly string[]): void {
  for (const name of query.keys())
    if (!known.includes(name))
      throw invalid(
        `Unknown argument: "${name.slice(0, 64)}". The arguments are ${known.join(', ')}`,
      );
}

/** OpenStack's spellings of true and false; undefined for anything else. */
export function parseFlag(text: string): boolean | undefined {
  if (/^(1|true|t|yes|y|on)$/i.test(text)) return true;
  return /^(0|false|f|no|n|off)$/i.test(text) ? false : undefined;
}

export const tagFilters = ['tags', 'tags-any', 'not-tags', 'not-tags-any'];

/** Returns a predicate over a resource's tags; `tagsIn` returns the tags of one filter. */
export function tagFilter(tagsIn: (filter: string) => readonly string[]) {
  const [all = [], any = [], notAll = [], notAny = []] = tagFilters.map(tagsIn);
  return (tags: readonly unknown[]): boolean => {
    const has = (tag: string) => tags.includes(tag);
    const isExcluded = notAny.some(has) || (notAll.length > 0 && notAll.every(has));
    return !isExcluded && all.every(has) && (any.length === 0 || any.some(has));
  };
}

/** The value of `limit`, `offset` and the like; undefined if the argument is absent. */
export function wholeNumber(text: string | null, refuse: (text: string) => Error) {
  if (text === null) return undefined;
  if (/^\d{1,10}$/.test(text)) return Number(text);
  throw refuse(text.slice(0, 64));
}
