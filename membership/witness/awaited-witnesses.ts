/** Which witnesses a machine that has just started must still hear. Pure. */

export interface WitnessFacts {
  readonly all: readonly string[];
  readonly heard: ReadonlySet<string>;
  /** The witnesses that were in contact at the machine's last stored position. */
  readonly company: readonly string[];
  /** A witness that has answered knew that position, from another witness. */
  readonly hasCurrentWitness: boolean;
  readonly isCopy: boolean;
}

/**
 * A witness that was in contact at the last stored position would have seen the machine go on from
 * there. A witness that was away has seen nothing either way. Files that were copied back may be of
 * any age, so then every witness counts.
 */
export function awaitedWitnesses(facts: WitnessFacts): readonly string[] {
  const { all, heard } = facts;
  if (facts.isCopy) return all.filter((name) => !heard.has(name));
  const company = facts.company.filter((name) => all.includes(name));
  return facts.hasCurrentWitness || company.some((name) => heard.has(name)) ? [] : company;
}
