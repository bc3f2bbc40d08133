/** Rejects names by forbidden character, length or pattern. */

import { htmlHeaders, refusal } from '../refusal.ts';
import { checkNamePattern } from '../settings.ts';
import type { SwiftRequest, SwiftServices, SwiftStage } from '../swift-request.ts';
import { decodePercent } from '../text.ts';

const about = 'Object/Container/Account name';

export function createNameCheck({ swift }: SwiftServices): SwiftStage {
  const { nameForbiddenChars, nameBytesMax, nameForbiddenPattern: pattern } = swift;
  checkNamePattern(swift);
  const problemOf = (path: string): string | undefined => {
    if ([...nameForbiddenChars].some((character) => path.includes(character)))
      return `contains forbidden chars from ${nameForbiddenChars}`;
    if (Buffer.byteLength(path) > nameBytesMax)
      return `longer than the allowed maximum ${nameBytesMax}`;
    if (pattern.text !== '' && pattern.regExp?.test(path))
      return `contains a forbidden substring from regular expression ${pattern.text}`;
    return undefined;
  };
  return async (request, next) => {
    const problem = problemOf(pathOf(request));
    if (problem !== undefined) throw refusal('bad-request', `${about} ${problem}`, htmlHeaders);
    return await next(request);
  };
}

function pathOf({ exchange }: SwiftRequest): string {
  const path = exchange.url.split('?', 1)[0] ?? '';
  return decodePercent(path) ?? path;
}
