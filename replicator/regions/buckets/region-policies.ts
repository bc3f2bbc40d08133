/**
 * The storage policies that make a bucket asynchronous. Each region of a policy stores it.
 *
 * A policy lists names, and a removed region's name can be reused. So it also stores the removals
 * that precede its declaration, and a name with a later removal does not mean its new holder.
 */
import { Failure } from '#common';
import { createRecords } from '#objects';
import { defaultPolicy } from '#objects/for-replicator';
import type { Replacement } from '../protection/protection-interfaces.ts';
import type { BucketSite, RegionPolicy } from './bucket-calls.ts';
import { joinedNames } from './copies/missing-copies.ts';

const recordKey = { kind: 'region-policy', owner: '' };
const removalsKey = { kind: 'region-policy-removals', owner: '' };
const policiesMax = 100;

const invalid = (message: string) => new Failure('invalid', 'bad-policy', message);

export class RegionPolicies {
  /** As of the last `list`, which runs at every poll. */
  cached: readonly RegionPolicy[] = [];
  private readonly site: BucketSite;

  constructor(site: BucketSite) {
    this.site = site;
  }

  async list(): Promise<readonly RegionPolicy[]> {
    const { context, link } = this.site;
    const read = async (key: typeof recordKey) =>
      (await createRecords(context).list(key, { limit: policiesMax })).entries;
    const entries = await read(recordKey);
    const removals = entries.length > 0 && link.removed().length > 0 ? await read(removalsKey) : [];
    this.cached = entries.map(({ name, text }) => {
      const earlier = removals.find((entry) => entry.name === name)?.text.split(',') ?? [];
      const regions = text.split(',');
      const missing = regions.filter((region) => this.isMissing(region, earlier));
      return { name, regions, ...(missing.length > 0 && { missing }) };
    });
    return this.cached;
  }

  async get(name: string): Promise<RegionPolicy> {
    const policy = (await this.list()).find((known) => known.name === name);
    if (policy !== undefined) return policy;
    throw new Failure(
      'missing',
      'policy-missing',
      `There is no policy ${name} in this region. See \`pileus policy list\``,
    );
  }

  /** May be repeated after a failure. It also redefines a policy that has lost a region. */
  async add({ name, regions: requested }: RegionPolicy): Promise<RegionPolicy> {
    const regions = [...new Set(requested)].sort();
    const joined = joinedNames(this.site);
    const unknown = regions.find((region) => !joined.includes(region));
    if (!/^[a-z][a-z0-9-]{0,62}$/.test(name) || [defaultPolicy, ...joined].includes(name))
      throw invalid(
        `${name} cannot name a policy. Use up to 63 lower-case letters, digits and hyphens, and neither "default" nor a region's name`,
      );
    if (unknown !== undefined)
      throw invalid(`There is no region ${unknown}. The joined regions are ${joined.join(', ')}`);
    if (regions.length < 2)
      throw invalid(
        `Policy ${name} needs at least two regions, such as --regions ${joined.slice(0, 2).join()}`,
      );
    await this.distribute({ name, regions }, regions);
    return { name, regions };
  }

  /** Buckets that have the policy keep their copies. */
  async remove(name: string): Promise<void> {
    await this.distribute({ name, regions: [] }, joinedOf(await this.get(name)));
  }

  /**
   * Rewrites the policies that lost a region, here and in the replacements. The other regions
   * rewrite their own. A policy that is left with one region is removed.
   */
  async repair(replacements: readonly Replacement[], abandoned: readonly string[]): Promise<void> {
    const { link } = this.site;
    for (const policy of await this.list()) {
      const { name, missing: before = [] } = policy;
      const { added, missing } = replaceMissing(joinedOf(policy), before, replacements, abandoned);
      if (missing.length === before.length) continue;
      const regions = [...joinedOf(policy), ...added, ...missing].sort();
      const repaired = { name, regions: regions.length < 2 ? [] : regions, missing };
      // This region comes last, so that a repetition still finds the work.
      for (const region of added)
        if (region !== link.self().name) await link.call(region, true).setPolicy(repaired);
      await this.store(repaired);
    }
  }

  /** After a rollback: takes the peer's version of the policies that the two regions share. */
  async refill(region: string): Promise<void> {
    const { link } = this.site;
    const theirs = (await link.call(region, true).policies()).filter((policy) =>
      joinedOf(policy).includes(link.self().name),
    );
    for (const own of await this.list()) {
      const current = theirs.find(({ name }) => name === own.name);
      const isStale = current
        ? current.regions.join() !== own.regions.join()
        : joinedOf(own).includes(region);
      if (isStale) await this.store({ name: own.name, regions: [] });
    }
    for (const policy of theirs) await this.store(policy);
  }

  /** Returns when all members of this region have read the policy. */
  async store({ name, regions, missing = [] }: RegionPolicy): Promise<void> {
    const { context, link, pollMs } = this.site;
    const records = createRecords(context);
    const text = regions.join() || undefined;
    const known = await this.list();
    const broken = known.find((policy) => policy.name === name && policy.missing !== undefined);
    await records.update({ ...recordKey, name }, (present) => {
      if (text === undefined || text === present) return text;
      if (present !== undefined && present !== broken?.regions.join())
        throw invalid(
          `Policy ${name} exists in region ${link.self().name} for ${present}. Remove it first, or choose another name`,
        );
      if (present === undefined && known.length >= policiesMax)
        throw invalid(`A region can have ${policiesMax} policies. Remove one`);
      return text;
    });
    const earlier = link
      .removed()
      .filter((removed) => regions.includes(removed.name) && !missing.includes(removed.name));
    await records.update(
      { ...removalsKey, name },
      () => earlier.map(({ id }) => id).join() || undefined,
    );
    await this.list();
    if (!context.sole.isActive) await context.clock.sleep(1.5 * pollMs);
  }

  private isMissing(region: string, earlier: readonly string[]): boolean {
    const { link } = this.site;
    if (region === link.self().name) return false;
    return (
      !joinedNames(this.site).includes(region) ||
      link.removed().some(({ id, name }) => name === region && !earlier.includes(id))
    );
  }

  /** This region adds first and removes last, so that it lists a partly distributed policy. */
  private async distribute(policy: RegionPolicy, regions: readonly string[]): Promise<void> {
    const { link } = this.site;
    if (policy.regions.includes(link.self().name)) await this.store(policy);
    const peers = link.peers().filter(({ name }) => regions.includes(name));
    await Promise.all(peers.map(({ name }) => link.call(name, true).setPolicy(policy)));
    if (policy.regions.length === 0) await this.store(policy);
  }
}

export const joinedOf = ({ regions, missing = [] }: RegionPolicy): string[] =>
  regions.filter((region) => !missing.includes(region));

/** A region that has a copy already cannot replace a missing region. */
export function replaceMissing(
  present: readonly string[],
  before: readonly string[],
  replacements: readonly Replacement[],
  abandoned: readonly string[],
): { readonly added: string[]; readonly missing: string[] } {
  const [added, missing]: [string[], string[]] = [[], []];
  for (const region of before.filter((name) => !abandoned.includes(name))) {
    const by = replacements.find(({ lost }) => lost === region)?.by;
    if (by === undefined || present.includes(by) || added.includes(by)) missing.push(region);
    else added.push(by);
  }
  return { added, missing };
}
