/** The storage policies that make a bucket asynchronous. Each region of a policy stores it. */
import { Failure } from '#common';
import { createRecords } from '#objects';
import { defaultPolicy } from '#objects/for-replicator';
import type { BucketSite, RegionPolicy } from './bucket-calls.ts';

const recordKey = { kind: 'region-policy', owner: '' };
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
    const { entries } = await createRecords(this.site.context).list(recordKey, {
      limit: policiesMax,
    });
    this.cached = entries.map(({ name, text }) => ({ name, regions: text.split(',') }));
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

  /** May be repeated after a failure. */
  async add({ name, regions: requested }: RegionPolicy): Promise<RegionPolicy> {
    const { link } = this.site;
    const regions = [...new Set(requested)].sort();
    const joined = [link.self(), ...link.peers()].map((region) => region.name);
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
    await this.distribute({ name, regions: [] }, (await this.get(name)).regions);
  }

  /** Returns when all members of this region have read it. */
  async store({ name, regions }: RegionPolicy): Promise<void> {
    const { context, link, pollMs } = this.site;
    const text = regions.join() || undefined;
    const isFull = (await this.list()).length >= policiesMax;
    await createRecords(context).update({ ...recordKey, name }, (present) => {
      if (text === undefined || text === present) return text;
      if (present !== undefined)
        throw invalid(
          `Policy ${name} exists in region ${link.self().name} for ${present}. Remove it first, or choose another name`,
        );
      if (isFull) throw invalid(`A region can have ${policiesMax} policies. Remove one`);
      return text;
    });
    await this.list();
    if (!context.sole.isActive) await context.clock.sleep(1.5 * pollMs);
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
