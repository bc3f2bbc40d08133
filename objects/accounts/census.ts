/**
 * What all projects store, for `status`, the metrics and the list of the largest buckets. It costs
 * a few reads for each bucket, so it is taken only when someone asks, and reused in proportion to
 * its cost.
 */

import { inParallel, isFailure, messageOf, unlessLate } from '#common';
import type { Code } from '#quorum';
import { countInDetail } from '../containers/container-holdings.ts';
import type { Container } from '../containers/container-service.ts';
import { countedOf } from '../containers/counted-container.ts';
import type { ObjectContext } from '../context.ts';
import { accountLimits, containerLimit, noLimit } from '../quotas/quota-limits.ts';
import type { AccountService } from './account-service.ts';
import { containerPages } from './count-account.ts';

export interface Consumer {
  readonly account: string;
  /** Empty for the whole account. */
  readonly container: string;
  /** The bytes as quotas count them, with versions and unfinished uploads. */
  readonly bytes: number;
  readonly objects: number;
  readonly quotaBytes: number | undefined;
}

export interface StoredBytes {
  objectBytes: number;
  /** Includes the conflicts that this region keeps. */
  versionBytes: number;
  uploadBytes: number;
  /** The bytes that are in erasure-coded containers, and their parity. */
  codedBytes: number;
  parityBytes: number;
}

export interface Count {
  readonly total: Readonly<StoredBytes>;
  /** The erasure codes of the containers' storage policies. */
  readonly codes: readonly Code[];
  /** Accounts and containers are both sorted with the largest first. */
  readonly accounts: readonly Consumer[];
  readonly containers: readonly Consumer[];
}

const listedMax = 1_000;
/** A count is reused for a multiple of its duration. */
const usualReuse = { ratio: 100, msMin: 2_000 };
/** A count that takes longer per project or bucket has waited, such as for a quorum. */
const itemMsMax = 50;
const waitMsMax = 1_000;
const listingMsMax = 10_000;

export class Census {
  /** Undefined until a count has succeeded. */
  latest: Count | undefined;
  private readonly accounts: AccountService;
  private readonly context: ObjectContext;
  private readonly accountNames: () => Promise<readonly string[]>;
  private counting: Promise<void> | undefined;
  private last = { endedMs: Number.NEGATIVE_INFINITY, tookMs: 0, hasFailed: false };
  /** The projects and buckets that the last count has reached. */
  private items = 0;
  private isClosed = false;

  constructor(
    context: ObjectContext,
    accounts: AccountService,
    accountNames: Census['accountNames'],
  ) {
    this.context = context;
    this.accounts = accounts;
    this.accountNames = accountNames;
  }

  /** Begins a count if one is due, and waits briefly for it. */
  async refresh(reuse = usualReuse): Promise<Count | undefined> {
    const { clock, log } = this.context;
    const startedMs = clock.monotonicMs();
    const { endedMs, tookMs, hasFailed } = this.last;
    const dueMs = endedMs + Math.max(reuse.msMin, tookMs * (hasFailed ? 1 : reuse.ratio));
    if (this.counting !== undefined || startedMs < dueMs) return this.latest;
    this.counting = this.count()
      .then(
        () => false,
        (err: unknown) => {
          if (isFailure(err)) log.debug({ reason: messageOf(err) }, 'buckets were not counted');
          else log.error({ err }, 'buckets were not counted');
          return true;
        },
      )
      .then((hasFailed) => {
        const endedMs = clock.monotonicMs();
        const tookMs = Math.min(endedMs - startedMs, hasFailed ? Infinity : this.items * itemMsMax);
        this.last = { endedMs, tookMs, hasFailed };
        this.counting = undefined;
      });
    await unlessLate(clock, waitMsMax, this.counting);
    return this.latest;
  }

  /**
   * The codes in use, at one listing for each project. If that fails, the codes of the last count
   * are added, since the repair of an outage may be what needs them.
   */
  async listCodes(): Promise<Code[]> {
    const { context } = this;
    const policies = new Set<string>();
    const add = async (account: string) => {
      for await (const page of containerPages(context, account))
        for (const { policy } of page) policies.add(policy);
    };
    const listing = this.accountNames()
      .then((names) => inParallel(names, context.settings.usageInFlightMax, add))
      .then(
        () => true,
        (error: unknown) => {
          if (!isFailure(error)) throw error;
          context.log.info({ reason: messageOf(error) }, 'the codes of buckets were not listed');
          return false;
        },
      );
    const isWhole = await unlessLate(context.clock, listingMsMax, listing);
    const codes = [...policies].flatMap((policy) => context.coding.codeOf(policy) ?? []);
    return isWhole ? codes : [...codes, ...(this.latest?.codes ?? [])];
  }

  async close(): Promise<void> {
    this.isClosed = true;
    // A read without a quorum must not delay a stop.
    if (this.counting) await unlessLate(this.context.clock, waitMsMax, this.counting);
  }

  private async count(): Promise<void> {
    const { context } = this;
    const total = {
      objectBytes: 0,
      versionBytes: 0,
      uploadBytes: 0,
      codedBytes: 0,
      parityBytes: 0,
    };
    const accounts: Consumer[] = [];
    let containers: Consumer[] = [];
    const policies = new Set<string>();
    const names = await this.accountNames();
    this.items = names.length;
    for (const account of names) {
      const sum = { account, container: '', bytes: 0, objects: 0 };
      for await (const page of containerPages(context, account)) {
        await inParallel(page, context.settings.usageInFlightMax, async (container) => {
          if (this.isClosed) return;
          const counted = await countContainer(context, container, total);
          sum.bytes += counted.bytes;
          sum.objects += counted.objects;
          containers.push(counted);
          policies.add(container.policy);
        });
        if (this.isClosed) return;
        containers = largest(containers, listedMax);
        this.items += page.length;
      }
      const limit = accountLimits(await this.accounts.get(account)).get('');
      accounts.push({ ...sum, quotaBytes: quotaOf(limit) });
    }
    const codes = [...policies].flatMap((policy) => context.coding.codeOf(policy) ?? []);
    this.latest = { total, codes, accounts: largest(accounts, listedMax), containers };
  }
}

/** Also adds the container's usage to `total`. */
async function countContainer(
  context: ObjectContext,
  container: Container,
  total: StoredBytes,
): Promise<Consumer> {
  const { holdings, objectBytes, partBytes } = await countInDetail(context, countedOf(container));
  const { bytes, objects } = holdings;
  total.objectBytes += objectBytes;
  total.uploadBytes += partBytes;
  total.versionBytes += bytes - objectBytes - partBytes;
  const code = context.coding.codeOf(container.policy);
  if (code !== undefined) {
    total.codedBytes += bytes;
    total.parityBytes += Math.round((bytes * code.m) / code.k);
  }
  const { account, name } = container;
  return {
    account,
    container: name,
    bytes,
    objects,
    quotaBytes: quotaOf(containerLimit(container)),
  };
}

const quotaOf = (limit: { readonly bytes: number } | undefined): number | undefined =>
  limit?.bytes === noLimit ? undefined : limit?.bytes;

const largest = (all: Consumer[], max: number): Consumer[] =>
  all.sort((one, other) => other.bytes - one.bytes).slice(0, max);
