/** The operator call with which `pileus doctor` scans the services for invalid stored documents. */
import {
  type Clock,
  messageOf,
  type SuspectDocument,
  type SuspectDocumentSource,
  unlessLate,
} from '#common';
import type { InvalidDocumentReport } from '#core/control/calls/call-results';
import type { Handlers } from '#core/control/calls/call-table';

/** The limit is per source, and applies to warnings too. */
export const invalidDocumentsMax = 100;
export const scanMsMax = 60_000;

/** `sources` are keyed by what they scan, in the plural: `price books`. */
export function doctorCalls(
  sources: Readonly<Record<string, SuspectDocumentSource>>,
  clock: Clock,
): Handlers<'doubtful-'> {
  return {
    'doubtful-documents': (): Promise<readonly InvalidDocumentReport[]> =>
      Promise.all(Object.entries(sources).map(([kind, source]) => scan(kind, source, clock))),
  };
}

/** A source that fails or hangs still reports its partial results. */
async function scan(
  kind: string,
  source: SuspectDocumentSource,
  clock: Clock,
): Promise<InvalidDocumentReport> {
  const stop = new AbortController();
  const documents: SuspectDocument[] = [];
  const warnings: SuspectDocument[] = [];
  let unlisted = 0;
  const collect = async (): Promise<string | undefined> => {
    for await (const document of source(stop.signal)) {
      const list = document.isWarning ? warnings : documents;
      if (stop.signal.aborted) break;
      if (list.length < invalidDocumentsMax) list.push(document);
      else if (document.isWarning) unlisted += 1;
      else return `only the first ${invalidDocumentsMax} are listed`;
    }
    return undefined;
  };
  const scanning = collect()
    .catch(messageOf)
    .then((incomplete) => ({ incomplete }));
  const { incomplete } = (await unlessLate(clock, scanMsMax, scanning)) ?? {
    incomplete: `the scan took more than ${scanMsMax / 1_000} seconds`,
  };
  stop.abort();
  return {
    kind,
    documents,
    ...(warnings.length > 0 && { warnings, unlistedWarnings: unlisted }),
    ...(incomplete === undefined ? {} : { incomplete }),
  };
}
