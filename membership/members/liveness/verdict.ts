/**
 * The verdict on who is alive: a pure function of the members' reports, so that members with the
 * same reports agree (decision 107).
 */
import { type Electorate, isQuorum } from '../../record/replicated-record.ts';

/** What a running member says about itself. */
export interface MemberReport {
  readonly name: string;
  /** The members that do not answer the reporting member's direct heartbeats. */
  readonly misses: readonly string[];
  readonly version?: string;
  readonly isLeading: boolean;
  /** Why the member cannot serve clients. */
  readonly problem?: string;
}

/**
 * `down`: no member reaches this member. `cut-off`: the member runs, but has no links to a
 * majority. `unfit`: the member has those links, but cannot serve.
 */
export type MemberState = 'fit' | 'unfit' | 'cut-off' | 'down';

export interface MemberVerdict {
  readonly name: string;
  readonly state: MemberState;
  /** The other members with which this member has a direct connection in both directions. */
  readonly links: readonly string[];
  readonly isLeading: boolean;
  readonly isLeaving: boolean;
  /** Empty if the version is unknown, which counts as the oldest release. */
  readonly version: string;
}

/** Two members, in order of joining. */
export type Link = readonly [string, string];

export interface Verdict {
  /** In order of joining. */
  readonly members: readonly MemberVerdict[];
  readonly electorate: Electorate;
  /** The broken links between members that both run. */
  readonly brokenLinks: readonly Link[];
}

export interface VerdictInput {
  readonly members: readonly { readonly name: string; readonly state: string }[];
  readonly electorate: Electorate;
  /**
   * The reports of this member, of the members that it reaches, and of the members that those
   * reach.
   */
  readonly reports: ReadonlyMap<string, MemberReport>;
}

export function decideVerdict({ members, electorate, reports }: VerdictInput): Verdict {
  const running = members.flatMap(({ name }) => (reports.has(name) ? name : []));
  const reaches = (from: string, to: string) =>
    reports.has(from) && reports.get(from)?.misses.includes(to) !== true;
  const isLinked = (one: string, other: string) => reaches(one, other) && reaches(other, one);
  const stateOf = (name: string): MemberState => {
    if (!reports.has(name)) return 'down';
    if (!isQuorum(electorate, (voter) => isLinked(name, voter))) return 'cut-off';
    return reports.get(name)?.problem === undefined ? 'fit' : 'unfit';
  };
  return {
    electorate,
    members: members.map(({ name, state }) => ({
      name,
      state: stateOf(name),
      links: running.filter((other) => other !== name && isLinked(name, other)),
      isLeading: reports.get(name)?.isLeading === true,
      isLeaving: state === 'leaving',
      version: reports.get(name)?.version ?? '',
    })),
    brokenLinks: running.flatMap((one, at) =>
      running
        .slice(at + 1)
        .flatMap((other): Link[] => (isLinked(one, other) ? [] : [[one, other]])),
    ),
  };
}

export const findMember = ({ members }: Verdict, name: string): MemberVerdict | undefined =>
  members.find((member) => member.name === name);

/** A machine that is not an active member counts as down. */
export const stateIn = (verdict: Verdict, name: string): MemberState =>
  findMember(verdict, name)?.state ?? 'down';

/** Whether the member has links to a majority. */
export const isConnected = (verdict: Verdict, name: string): boolean =>
  ['fit', 'unfit'].includes(stateIn(verdict, name));

export const areLinked = (verdict: Verdict, one: string, other: string): boolean =>
  one === other || findMember(verdict, one)?.links.includes(other) === true;

export const brokenLinksOf = ({ brokenLinks }: Verdict, name: string): string[] =>
  brokenLinks.flatMap((link) => (link.includes(name) ? link.filter((end) => end !== name) : []));

/** The controller, unless it is cut off: then it can commit nothing. */
export const findLeader = (verdict: Verdict): MemberVerdict | undefined =>
  verdict.members.find(({ name, isLeading }) => isLeading && isConnected(verdict, name));

/**
 * A third member through which two connected members can talk. Their majorities overlap, so such a
 * member exists. A member that is cut off gets none, because it cannot reach the devices either.
 */
export function findIntermediary(verdict: Verdict, [from, to]: Link): string | undefined {
  if (!isConnected(verdict, from) || !isConnected(verdict, to)) return undefined;
  return verdict.members.find(({ links }) => links.includes(from) && links.includes(to))?.name;
}
