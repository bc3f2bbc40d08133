/**
 * Runs the comparisons of buckets with a peer.
 *
 * - `audit` is a page of the regular comparison. The feed's job stores its position, paces it, and
 *   sends the names that differ.
 * - `repair` sends those names itself, and so proves that the peer has everything. It serves a
 *   refill, `pileus region verify`, and a copy that leaves. For the last two the peer also reads
 *   its data, because a row does not prove that the data is there.
 *
 * A refill leaves out a bucket whose name another container has at the peer, so that only this
 * bucket waits. Its next audit is then a repair.
 */
import { Failure, inParallel, isFailure, isRecent, randomHex } from '#common';
import {
  type ContainerName,
  createWorkIndex,
  indexedContainers,
  regionsOf,
  replicationWorkKind,
  type ScanPage,
} from '#objects';
import { copyOf, getRegions, peersOf, readContainer } from '#objects/for-replicator';
import type { ComparedResource, Comparison } from '../../region-interfaces.ts';
import type { BucketSite, CheckedCopy } from '../bucket-calls.ts';
import { bucketRef, checkRecovered, epochOf, isDisplaced, isLost } from '../bucket-settings.ts';
import { pathOf } from '../copies/missing-copies.ts';
import { recoverCopy } from '../rollback/recover-copy.ts';
import type { Shipper } from '../shipping/shipper.ts';
import { type CopyPair, scanDifferences } from './compare-names.ts';
import { ComparisonLog, isPostponed, reasonOf } from './comparison-log.ts';

interface RepairOptions {
  readonly signal: AbortSignal;
  readonly readsData?: boolean;
  counted?(differences: number): void;
}

const bucketsInFlightMax = 4;
const namesInFlightMax = 128;
/** An interrupted comparison is continued if it is repeated within this time. */
const resumeUs = 3_600_000_000;

export class Comparisons {
  readonly log: ComparisonLog;
  private readonly site: BucketSite;
  private readonly shipper: Shipper;
  /** The attempts of one refill share their signal, and repeat only the buckets that failed. */
  private readonly finished = new WeakMap<AbortSignal, Map<string, ComparedResource>>();

  constructor(site: BucketSite, shipper: Shipper) {
    this.site = site;
    this.shipper = shipper;
    this.log = new ComparisonLog(site.context);
  }

  readonly compare: Comparison = async (request, { signal, progress }) => {
    const { region, name, isRefill } = request;
    const index = createWorkIndex(this.site.context);
    const buckets: ContainerName[] = [];
    for await (const named of indexedContainers(index, replicationWorkKind))
      if (name === undefined || [pathOf(named), named.name].includes(name)) buckets.push(named);
    const finished = this.finished.get(signal) ?? new Map<string, ComparedResource>();
    if (isRefill) this.finished.set(signal, finished);
    const results: ComparedResource[] = [];
    let done = 0;
    await inParallel(buckets, bucketsInFlightMax, async (named) => {
      signal.throwIfAborted();
      const key = `${region} ${pathOf(named)}`;
      const result = finished.get(key) ?? (await this.compareBucket(named, request, signal));
      if (result !== undefined) results.push(result);
      if (result !== undefined && result.error === undefined) finished.set(key, result);
      progress(++done, buckets.length);
    });

    return results.sort((one, other) => one.name.localeCompare(other.name));
  };

  async audit(pair: CopyPair, position: string, signal: AbortSignal): Promise<ScanPage> {
    const { log, site } = this;
    if ((await log.read(pair)).owesRefill) {
      // This fails cheaply for as long as the peer cannot create its copy.
      await site.link.call(pair.to.region, false).merge(bucketRef(pair.container), [], 'forced');
      await this.repair(pair, { signal });
      return { names: [], next: undefined };
    }
    const nowUs = site.context.clock.latestUs();
    const page = await scanDifferences(site, pair, position).catch(async (error: unknown) => {
      const failure = { reason: reasonOf(error), position };
      if (!isPostponed(error) && log.cached(pair).failure?.reason !== failure.reason)
        await log.change(pair, { failure });
      throw error;
    });
    const { auditSinceUs, failure } = log.cached(pair);
    const sinceUs = position === '' ? nowUs : auditSinceUs;
    if (page.next === undefined)
      await log.change(pair, {
        verifiedAtUs: sinceUs,
        auditSinceUs: undefined,
        failure: undefined,
      });
    else if (failure?.position === position)
      await log.change(pair, { auditSinceUs: sinceUs, failure: undefined });
    else if (position === '') await log.change(pair, { auditSinceUs: sinceUs });
    return page;
  }

  /**
   * On return the peer has answered `held` to everything that it seemed to lack. A name that fails
   * holds up no other name. `counted` receives the number of names that differed.
   */
  async repair(pair: CopyPair, { signal, counted, readsData }: RepairOptions): Promise<void> {
    const { log, site } = this;
    const { clock } = site.context;
    const scope = this.scopeOf(pair);
    const { cursor } = await log.read(pair);
    const isResumed = cursor?.scope === scope && isRecent(clock, cursor.savedUs, resumeUs);
    const start = isResumed ? cursor : { position: '', differences: 0, sinceUs: clock.latestUs() };
    let { differences } = start;
    const errors: unknown[] = [];
    try {
      for (let { position } = start; ;) {
        signal.throwIfAborted();
        const startedMs = clock.monotonicMs();
        const { names, next } = await scanDifferences(site, pair, position);
        const readMs = clock.monotonicMs() - startedMs;
        differences += names.length;
        counted?.(differences);
        errors.push(...(await this.send(pair, names, signal)).slice(errors.length, 1));
        if (next === undefined) break;
        position = next;
        const saved = { ...start, scope, position, differences, savedUs: clock.latestUs() };
        if (errors.length === 0) await log.change(pair, { cursor: saved });
        // Each region also rests while the other reads.
        await clock.sleep(readMs / 4, signal);
      }
      if (errors.length > 0) throw errors[0];
      if (readsData === true) await this.requireReadable(pair, signal);
    } catch (error) {
      if (!isPostponed(error) && !signal.aborted)
        await log.change(pair, { failure: { reason: reasonOf(error) } });
      throw error;
    }
    await log.change(pair, {
      verifiedAtUs: start.sinceUs,
      failure: undefined,
      owesRefill: undefined,
      cursor: undefined,
    });
  }

  /** Undefined if the container has no copy in that region. */
  private async compareBucket(
    named: ContainerName,
    { region, isRefill }: Parameters<Comparison>[0],
    signal: AbortSignal,
  ): Promise<ComparedResource | undefined> {
    const { site } = this;
    const result = { name: pathOf(named), differences: 0 };
    try {
      const known = await readContainer(site.context, named);
      const container = known && (await recoverCopy(site, known, signal));
      const regions = container && regionsOf(container);
      if (container === undefined || regions === undefined) return undefined;
      if (copyOf(regions, regions.self) === undefined) return undefined;
      const to = peersOf(regions).find((copy) => copy.region === region && !isLost(site, copy));
      const counted = (differences: number) => Object.assign(result, { differences });
      const options = { signal, counted, readsData: isRefill !== true };
      if (to !== undefined)
        await this.repair({ container, to }, options).catch(async (error: unknown) => {
          const isLeftOut = isRefill && isDisplaced(error);
          if (!isLeftOut || !(await this.oweRefill({ container, to }, error))) throw error;
        });
      checkRecovered(site, container);
      return to && result;
    } catch (error) {
      if (!isFailure(error) || signal.aborted) throw error;
      return { ...result, error: reasonOf(error) };
    }
  }

  private async requireReadable({ container, to }: CopyPair, signal: AbortSignal): Promise<void> {
    const { link, context } = this.site;
    const job = randomHex(context.random, 16);
    let checked: CheckedCopy | undefined;
    while (checked === undefined) {
      signal.throwIfAborted();
      checked = await link.call(to.region, true).checkCopy(bucketRef(container), job);
    }
    if (checked.unreadable === undefined) return;
    const message = `Run \`pileus verify\` in region ${to.region}, where ${checked.unreadable}`;
    throw new Failure('busy', 'region-unverified', message);
  }

  /** False if the pending refill could not be stored. */
  private async oweRefill(pair: CopyPair, error: unknown): Promise<boolean> {
    await this.log.change(pair, { owesRefill: true, failure: { reason: reasonOf(error) } });
    return (await this.log.read(pair)).owesRefill === true;
  }

  /** Returns the failures of single names. */
  private async send(
    { container, to }: CopyPair,
    names: readonly string[],
    signal: AbortSignal,
  ): Promise<unknown[]> {
    const errors: unknown[] = [];
    await inParallel(names, namesInFlightMax, (name) =>
      this.shipper
        .ship({ container, name, to, signal, offersAll: true, isRepair: true })
        .catch((error: unknown) => {
          if (!isFailure(error) || error.code === 'region-unreachable') throw error;
          errors.push(error);
        }),
    );
    return errors;
  }

  /** A copy that leaves must be compared from the start, because its writers have stopped since. */
  private scopeOf({ container, to }: CopyPair): string {
    const { term, awaited, self } = getRegions(container);
    const epochs = [this.site.link.self().epoch, epochOf(this.site, to)];
    return JSON.stringify([epochs, term, awaited.includes(self)]);
  }
}
