/** Rejects names by forbidden character, length or pattern. */
import { Failure } from '#common';
import { htmlHeaders, refusal } from '../refusal.ts';
import type { SwiftRequest, SwiftServices, SwiftStage } from '../swift-request.ts';
import { decodePercent } from '../text.ts';

const about = 'Object/Container/Account name';

export function createNameCheck({ swift }: SwiftServices): SwiftStage {
  const { nameForbiddenChars, nameBytesMax, nameForbiddenPattern } = swift;
  const pattern = nameForbiddenPattern === '' ? undefined : parsePattern(nameForbiddenPattern);
  const problemOf = (path: string): string | undefined => {
    if ([...nameForbiddenChars].some((character) => path.includes(character)))
      return `contains forbidden chars from ${nameForbiddenChars}`;
    if (Buffer.byteLength(path) > nameBytesMax)
      return `longer than the allowed maximum ${nameBytesMax}`;
    if (pattern?.test(path) === true)
      return `contains a forbidden substring from regular expression ${nameForbiddenPattern}`;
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

function parsePattern(text: string): RegExp {
  try {
    return new RegExp(text, 'u');
  } catch (cause) {
    const message = `swift.nameForbiddenPattern must be a valid regular expression pattern=${text}`;
    throw new Failure('invalid', 'bad-settings', message, { cause });
  }
}
