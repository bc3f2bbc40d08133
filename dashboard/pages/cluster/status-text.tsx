/** Renders the sentences of `pileus status`. */

import { moment } from '../../i18n/index.ts';
import { p } from '../../i18n/overview.ts';

const isoTime = /\d{4}-\d\d-\d\dT[\d:.]+Z/g;
/** In backticks, or after a colon at the end. */
const command = /`([^`]+)`|(?<=: )(pileus [^.;]+$)/;

const manualPage = /(?:\b[Ss]ee )?\b(docs\/[\w/-]+\.md(?:#[\w-]+)?)/;

const withLinks = (text: string) =>
  text.split(manualPage).map((part, at) =>
    at % 2 === 0 ? (
      part
    ) : (
      <a key={at} href={`/manual/${part}`} target="manual">
        {p.cluster.disks.guide}
      </a>
    ),
  );

/** Shows a sentence of `pileus status`, with local times and links outside its commands. */
export function StatusText({ of }: { readonly of: string }) {
  // A first word that may be a name or a command keeps its case.
  const sentence = of.replace(/^(?!pileus\b)[a-z](?=[a-z]* (?!is\b|has\b))/, (letter) =>
    letter.toUpperCase(),
  );
  return (
    <bdi lang="en" dir="ltr" class="status-text">
      {sentence
        .split(command)
        .map((part, at) =>
          at % 3 === 0
            ? withLinks(part.replace(isoTime, moment))
            : part && <code key={at}>{part}</code>,
        )}
    </bdi>
  );
}
