/** Runs the comparisons of all kinds: here, or in another region on behalf of a command. */
import { type Clock, Failure, isFailure, messageOf, type Random, randomHex } from '#common';
import type { Progress } from '#wire/operator/protocol';
import type { RegionArguments } from './call-table.ts';
import type { JoinedRegions } from './joined-regions.ts';
import { PolledJobs } from './polled-jobs.ts';
import type { ComparisonRequest } from './region-interfaces.ts';
import type { RegionsVerified, VerifiedRegion, VerifiedResource } from './region-status.ts';
import type { RegionStore } from './region-store.ts';
import type { Witness } from './rollback/witness.ts';

export interface ComparingParts {
  readonly regions: JoinedRegions;
  readonly witness: Witness;
  readonly clock: Clock;
}

export interface VerificationParts extends ComparingParts {
  readonly store: RegionStore;
  readonly random: Random;
  /** Aborts when the link closes. */
  readonly signal: AbortSignal;
}

interface Request extends ComparisonRequest {
  readonly kind?: string | undefined;
}

type Report = (progress: Progress) => void;

interface Run {
  readonly signal: AbortSignal;
  readonly report: Report;
}

/** A comparison may outlast any call's timeout, so the caller polls. */
interface VerificationCalls {
  /** Starts the job unless it is running, and waits briefly for its end. */
  poll(
    job: string,
    request: Request,
  ): Promise<{ progress?: Progress | undefined; resources?: VerifiedResource[] | undefined }>;
}

const service = 'verification';

/** Gives the peer whatever it lacks. A kind that fails as a whole is reported with the name `*`. */
export async function compareWith(
  { regions, witness, clock }: ComparingParts,
  { region, kind: only, name, isRefill }: Request,
  { signal, report }: Run,
): Promise<VerifiedResource[]> {
  const results: VerifiedResource[][] = [];
  const peer = regions.getRegion(region);
  await regions.witness(region);
  const epochs = witness.epochsWith(peer);
  for (const [kind, compare] of regions.comparisons) {
    if (only !== undefined && kind !== only) continue;
    signal.throwIfAborted();
    const what = `comparing ${kind} data of ${regions.self.name} with ${region}`;
    const progress = (done: number, total: number) => report({ what, done, total, unit: 'steps' });
    progress(0, 0);
    const startedUs = clock.nowUs();
    const compared = await compare({ region, name, isRefill }, { signal, progress }).catch(
      (error: unknown) => [{ name: name ?? '*', differences: 0, error: messageOf(error) }],
    );
    signal.throwIfAborted();
    await regions.witness(region);
    regions.requireEpochs(peer, epochs);
    results.push(
      compared.map(({ name, differences, error = null }) => ({ kind, name, differences, error })),
    );
    if (name === undefined && !isRefill && compared.every(({ error }) => error === undefined))
      await witness.update(peer, ({ verifiedAtUs }) => ({
        verifiedAtUs: { ...verifiedAtUs, [kind]: startedUs },
      }));
  }
  return results.flat();
}

export class Verification {
  private readonly parts: VerificationParts;
  private readonly jobs: PolledJobs<VerifiedResource[]>;
  private readonly progress = new Map<string, Progress>();

  constructor(parts: VerificationParts) {
    this.parts = parts;
    this.jobs = new PolledJobs(parts.clock);
    parts.regions.offer<VerificationCalls>(service, () => ({
      poll: (job, request) => this.poll(job, request),
    }));
  }

  /** `pileus region verify`. */
  async verify(args: RegionArguments<'region-verify'>, report: Report): Promise<RegionsVerified> {
    const { name, bucket, volume } = args;
    const invalid = (message: string) => new Failure('invalid', 'bad-arguments', message);
    const { store } = this.parts;
    if (bucket !== undefined && volume !== undefined)
      throw invalid('Give --bucket or --volume, not both');
    if (name !== undefined && store.get(name) === store.self)
      throw invalid(`${name} is the local region. Name another region, or none to verify all`);
    if (store.peers.length === 0)
      throw invalid('This cloud has not joined any region. Begin with pileus region invite');
    const resource = bucket ?? volume;
    const kind = resource && (bucket === undefined ? 'volume' : 'bucket');
    const regions: VerifiedRegion[] = [];
    for (const region of name === undefined ? store.peers.map((peer) => peer.name) : [name])
      regions.push(await this.verifyPair({ region, kind, name: resource }, report));
    if (resource && regions.every((one) => one.verified && one.resources.length === 0)) {
      const message = `No ${kind} ${resource} is replicated to ${name ?? 'another region'}. See pileus region status`;
      throw new Failure('missing', 'replica-missing', message);
    }
    return { verified: regions.every(({ verified }) => verified), regions };
  }

  /** Fails unless every other region has all that it shares with the region `name`. */
  async requireHandedOver(name: string, report: Report): Promise<void> {
    const { regions } = this.parts.store.directory;
    for (const { name: region } of regions.filter((one) => one.name !== name)) {
      const resources = await this.compareAt(name, { region }, report);
      const failed = resources.find(({ error }) => error !== null);
      if (failed === undefined) continue;
      const message = `Region ${region} may lack data of ${name}: the comparison of ${failed.kind} ${failed.name} failed: ${failed.error}`;
      throw new Failure('busy', 'region-unverified', message);
    }
  }

  private async verifyPair(request: Request, report: Report): Promise<VerifiedRegion> {
    const { regions, signal } = this.parts;
    const { region } = request;
    try {
      const resources = bothDirections([
        ...(await this.compareAt(region, { ...request, region: regions.self.name }, report)),
        ...(await compareWith(this.parts, request, { signal, report })),
      ]);
      const verified = resources.every(({ error }) => error === null);
      return { region, verified, error: null, resources };
    } catch (error) {
      if (!isFailure(error)) throw error;
      return { region, verified: false, error: error.message, resources: [] };
    }
  }

  private async compareAt(at: string, request: Request, report: Report) {
    const { regions, random } = this.parts;
    const calls = regions.of<VerificationCalls>(at, service, { urgent: true });
    const job = randomHex(random, 16);
    for (;;) {
      const { progress, resources } = await calls.poll(job, request);
      if (resources !== undefined) return resources;
      if (progress !== undefined) report(progress);
    }
  }

  private async poll(id: string, request: Request): ReturnType<VerificationCalls['poll']> {
    const resources = await this.jobs.poll(id, (stopping) => {
      stopping.addEventListener('abort', () => this.progress.delete(id));
      return compareWith(this.parts, request, {
        signal: AbortSignal.any([this.parts.signal, stopping]),
        report: (progress) => stopping.aborted || this.progress.set(id, progress),
      });
    });
    return { progress: this.progress.get(id), resources };
  }
}

/** Joins the two results of each resource. */
function bothDirections(resources: readonly VerifiedResource[]): VerifiedResource[] {
  const joined = new Map<string, VerifiedResource>();
  for (const resource of resources) {
    const key = `${resource.kind} ${resource.name}`;
    const { differences = 0, error = null } = joined.get(key) ?? {};
    joined.set(key, {
      ...resource,
      differences: differences + resource.differences,
      error: resource.error ?? error,
    });
  }
  return [...joined.values()];
}
