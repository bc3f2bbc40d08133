/**
 * Whose turn it is. What a definition has is created or changed when all that it requires is as the newest revision wants it; what it has no
 * more goes at the end, users before what they use.
 */

export interface Standing {
  readonly id: string;
  readonly name: string;
  /** Whether it is the one that its name stands for now; another may have replaced it. */
  readonly isCurrent: boolean;
  /** The revision that it was last brought to, or is being brought to. */
  readonly revision: number;
  readonly status: 'IN_PROGRESS' | 'COMPLETE' | 'FAILED';
  readonly action: string;
  readonly requires: readonly string[];
}

interface Wanted {
  readonly requires: ReadonlySet<string>;
}

export type Definitions = ReadonlyMap<string, Wanted>;

const isReady = (standing: Standing | undefined, revision: number): boolean =>
  standing !== undefined && standing.revision === revision && standing.status === 'COMPLETE';

/** Asked for once for each resource of a stack. */
const currents = new WeakMap<readonly Standing[], ReadonlyMap<string, Standing>>();

export function currentOf<T extends Standing>(standings: readonly T[]): ReadonlyMap<string, T> {
  const known =
    currents.get(standings) ??
    new Map(standings.filter((one) => one.isCurrent).map((one) => [one.name, one]));
  currents.set(standings, known);
  return known as ReadonlyMap<string, T>;
}

/** For each resource, those that require it. */
export function usersOf(wanted: Definitions): Map<string, string[]> {
  const users = new Map([...wanted.keys()].map((name) => [name, [] as string[]]));
  for (const [name, { requires }] of wanted)
    for (const other of requires) users.get(other)?.push(name);
  return users;
}

/** Who is required requires instead: what uses others stops before them. */
export const reversed = (wanted: Definitions): Definitions =>
  new Map([...usersOf(wanted)].map(([name, users]) => [name, { requires: new Set(users) }]));

/** Nobody waits for anybody: where things are only looked at, what is wrong with one hides no other. */
export const apart = (wanted: Definitions): Definitions =>
  new Map([...wanted.keys()].map((name) => [name, { requires: new Set<string>() }]));

/** Names of resources to be created, changed or found unchanged now. */
export function startable(
  wanted: Definitions,
  standings: readonly Standing[],
  revision: number,
): string[] {
  const current = currentOf(standings);
  return [...wanted]
    .filter(([name, { requires }]) => {
      const own = current.get(name);
      if (own?.status === 'IN_PROGRESS' || own?.revision === revision) return false;
      return [...requires].every((other) => isReady(current.get(other), revision));
    })
    .map(([name]) => name);
}

export const isAllReady = (
  wanted: Definitions,
  standings: readonly Standing[],
  revision: number,
): boolean => {
  const current = currentOf(standings);
  return [...wanted.keys()].every((name) => isReady(current.get(name), revision));
};

/** What nobody wants any more: replaced ones, and those that the definition has not. */
export const unwanted = <T extends Standing>(wanted: Definitions, standings: readonly T[]): T[] =>
  standings.filter((one) => !one.isCurrent || !wanted.has(one.name));

/** Which of these go now: whoever uses one of them goes first. */
export function removable<T extends Standing>(going: readonly T[], revision: number): T[] {
  // What is being made may go, too; who has been asked to go, or could not in this revision, is left alone.
  const waits = ({ action, revision: own }: T) => !(action === 'DELETE' && own === revision);
  const free = unused(going);
  // Two revisions may have turned a dependency around: then nobody is first, and the services say who can go.
  return (free.length > 0 ? free : going).filter(waits);
}

/** Those that none of the others requires. */
export function unused<T extends Standing>(all: readonly T[]): T[] {
  const used = new Set(all.flatMap((one) => one.requires.filter((name) => name !== one.name)));
  return all.filter((one) => !used.has(one.name));
}

/** Without the resources that were never begun. */
export function begun(wanted: Definitions, standings: readonly Standing[]): Definitions {
  const current = currentOf(standings);
  const exists = (name: string) => current.has(name);
  return new Map(
    [...wanted]
      .filter(([name]) => exists(name))
      .map(([name, { requires }]) => [name, { requires: new Set([...requires].filter(exists)) }]),
  );
}
