/**
 * Decides from the replicas' histories whether an open attempt was chosen. It is pure. DESIGN.md
 * has the argument.
 */
import { type AcceptedVersion, compareVersions, type Row, sameVersion, type Version } from '#wire';
import { thresholdsOf } from '../quorum.ts';

export interface Testimony {
  readonly device: number;
  /** The row, with its history since the attempt's version. */
  readonly row: Row | undefined;
}

export interface OutcomeQuestion {
  readonly attempt: Version;
  /**
   * A chosen version that is not older than the attempt. After it, the attempt can no longer be
   * chosen.
   */
  readonly chosen: Version;
  readonly testimonies: readonly Testimony[];
  /** The row's primaries when the attempt began, and now. A quorum is a majority of each. */
  readonly primaries: readonly (readonly number[])[];
}

/**
 * The version under which the attempt's value was chosen, or `never` if it cannot be chosen any
 * more.
 */
export type FoundOutcome = Version | 'never' | 'unknown';

export function findOutcome(question: OutcomeQuestion): FoundOutcome {
  const { attempt, chosen, testimonies, primaries } = question;
  const isQuorum = (witnesses: readonly Testimony[]) =>
    primaries.every(
      (set) =>
        witnesses.filter(({ device }) => set.includes(device)).length >=
        thresholdsOf(set.length).majority,
    );
  const accepted = testimonies.map(({ row }) => row?.history?.accepted ?? []);
  const isOurs = tracer(attempt, accepted.flat());
  const chosenIsOurs = isOurs(chosen);
  if (chosenIsOurs === true) return chosen;
  const candidates = [attempt, ...accepted.flat().map(({ version }) => version)].filter(
    (version) => isOurs(version) !== false,
  );
  const ours = candidates.find(
    (version) =>
      isOurs(version) === true && isQuorum(testimonies.filter((one) => hasAccepted(one, version))),
  );
  if (ours !== undefined) return ours;
  const final = testimonies.filter(
    ({ row }) => row?.history?.isComplete === true && compareVersions(row.version, chosen) >= 0,
  );
  const isRefuted = (version: Version) =>
    isQuorum(final.filter((one) => !hasAccepted(one, version)));
  return chosenIsOurs === false && candidates.every(isRefuted) ? 'never' : 'unknown';
}

const hasAccepted = ({ row }: Testimony, version: Version): boolean =>
  sameVersion(row?.version, version) ||
  row?.history?.accepted.some((one) => sameVersion(one.version, version)) === true;

/** Whether a version holds the attempt's value. Undefined if no replica knows its source. */
function tracer(
  attempt: Version,
  accepted: readonly AcceptedVersion[],
): (version: Version) => boolean | undefined {
  const nameOf = ({ epoch = 0, timeUs, coordinator }: Version) =>
    `${epoch} ${timeUs} ${coordinator}`;
  const sources = new Map<string, Version>();
  for (const { version, source } of accepted)
    if (source !== undefined) sources.set(nameOf(version), source);
  return (start) => {
    let version = start;
    while (compareVersions(version, attempt) > 0) {
      const source = sources.get(nameOf(version));
      if (source === undefined) return undefined;
      if (compareVersions(source, version) >= 0) return false;
      version = source;
    }
    return sameVersion(version, attempt);
  };
}
