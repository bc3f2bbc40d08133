/** What each problem of `status` is about, for the metrics and for programs. */

export type ProblemKind =
  | 'node'
  | 'device'
  | 'quorum'
  | 'redundancy'
  | 'lost-data'
  | 'cluster'
  | 'failover'
  | 'maintenance'
  | 'clock'
  | 'rollback'
  | 'certificate'
  | 'service'
  | 'restarts'
  | 'background-work'
  | 'snapshot-schedule'
  | 'share'
  | 'backup'
  | 'restore'
  | 'region'
  | 'network'
  | 'compute'
  | 'other';

export interface Problem {
  readonly text: string;
  readonly kind: ProblemKind;
  /** The name of the machine, device, service, job or volume, if the problem concerns only one. */
  readonly subject?: string | undefined;
}

export const ofKind = (kind: ProblemKind, texts: readonly string[], subject?: string): Problem[] =>
  texts.map((text) => ({ text, kind, subject }));

/** The two lists of `status`, which have the same order. */
export function listProblems(all: readonly Problem[]) {
  return { problems: all.map(({ text }) => text), problemDetails: all };
}

/**
 * Each line is described by the first entry of `known` with the same text. A member of release 0.6
 * sends no descriptions.
 */
export function describeProblems(
  texts: readonly string[],
  known: readonly Problem[] = [],
): Problem[] {
  return texts.map((text) => known.find((one) => one.text === text) ?? { text, kind: 'other' });
}
