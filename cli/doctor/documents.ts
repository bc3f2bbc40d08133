/** Findings about stored documents that this version would refuse. */
import { self } from '#server/command-name';
import type { DoubtfulDocuments } from '#server/control/answers';
import type { Finding } from './findings.ts';

const textMax = 1_000;

export function documentFindings(scans: readonly DoubtfulDocuments[]): Finding[] {
  return scans.flatMap(({ kind, documents, incomplete }): Finding[] => {
    const found = documents.map(({ resource, cause, remedy }) => ({
      what: `${printable(resource)}: ${printable(cause)}`,
      do: printable(remedy),
      resource: printable(resource),
    }));
    if (incomplete === undefined) return found;
    const what = `Not all ${kind} were checked: ${printable(incomplete)}`;
    return [...found, { what, do: `correct the problems above, then run ${self} doctor again` }];
  });
}

/** Users wrote this text: control characters and invisible ones are shown as escapes, so a terminal does not act on them. */
function printable(text: string): string {
  const short = text.length > textMax ? `${text.slice(0, textMax)}…` : text;
  return short.replace(
    /[\p{Cc}\p{Cf}\p{Cs}\p{Zl}\p{Zp}]/gu,
    (character) => `\\u{${character.codePointAt(0)?.toString(16)}}`,
  );
}
