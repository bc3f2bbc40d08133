/** Claims on quotas. Each worker finds a write's limits, and the main thread has the meters. */
import { renderBytes, type ThreadCalls } from '#common';
import type { AccountService, PolicyUsage } from '../accounts/account-service.ts';
import type { RecentUsage } from '../accounts/recent-usage.ts';
import { countHoldings, type PartCounter } from '../containers/container-holdings.ts';
import type { Container } from '../containers/container-service.ts';
import { type CountedContainer, countedOf } from '../containers/counted-container.ts';
import type { ObjectContext } from '../context.ts';
import { objectFailure } from '../failures.ts';
import { accountLimits, containerLimit, noLimit } from './quota-limits.ts';
import { type Excess, noAmount, plus, QuotaMeter } from './quota-meter.ts';
import {
  type Amount,
  type AskPeers,
  type ClaimOptions,
  type QuotaClaim,
  type QuotaService,
  type QuotaTally,
  unlimitedClaim,
} from './quota-service.ts';
import { RateMeters } from './rate-meters.ts';

/** One quota. Members exchange tallies by the quota's key (docs/formats/member-calls.md). */
interface Scope {
  readonly key: string;
  /** Null for a container's own quota, and empty for all policies of the account. */
  readonly policy: string | null;
  readonly limit: Amount;
}

interface Request {
  readonly account: string;
  readonly container: CountedContainer | undefined;
  readonly bucket: string;
  readonly scopes: readonly Scope[];
  readonly amount: Amount;
}

interface QuotaParts {
  readonly accounts: Pick<AccountService, 'peek'>;
  readonly recentUsage: RecentUsage;
  readonly threads: ThreadCalls;
}

/** Beyond this number, the meters without claims are dropped. */
const metersMax = 10_000;

export class Quotas implements QuotaService {
  private readonly context: ObjectContext;
  private readonly parts: QuotaParts;
  private readonly meters = new Map<string, QuotaMeter>();
  private readonly rates: RateMeters;
  private askPeers: AskPeers | undefined;

  constructor(context: ObjectContext, parts: QuotaParts) {
    this.context = context;
    this.parts = parts;
    this.rates = new RateMeters(context.clock, (key) => this.askPeers?.(key) ?? new Map());
    parts.threads.offer('spend rate', this.rates.spend.bind(this.rates));
    parts.threads.offer('take quota', (request: Request) => this.take(request));
    parts.threads.offer('end quota', (keys: string[], amount: Amount) => this.end(keys, amount));
  }

  async claim(
    place: Container | Pick<Container, 'account' | 'policy'>,
    need: Partial<Amount>,
    options?: ClaimOptions,
  ): Promise<QuotaClaim> {
    const { account } = place;
    const scopes: Scope[] = [];
    if ('id' in place && options?.ignoresContainer !== true) {
      const limit = containerLimit(place);
      if (limit !== undefined) scopes.push({ key: `container ${place.id}`, policy: null, limit });
    }
    if (options?.ignoresAccount !== true)
      for (const [policy, limit] of accountLimits(await this.parts.accounts.peek(account)))
        if (policy === '' || policy === place.policy.toLowerCase())
          scopes.push({ key: `account ${account} ${policy}`, policy, limit });
    if (scopes.length === 0) return unlimitedClaim;
    options?.authorize?.();
    const container = 'id' in place ? countedOf(place) : undefined;
    const bucket = 'id' in place ? place.name : '';
    const claim = new HeldQuota(this.parts.threads, { account, container, bucket, scopes });
    await claim.add(need);
    return claim;
  }

  spend(...spending: Parameters<QuotaService['spend']>): Promise<number | null> {
    return this.parts.threads.call(0, 'spend rate', spending);
  }

  tally(key: string): QuotaTally {
    const spent = this.rates.findSpent(key);
    if (spent !== undefined)
      return {
        admitted: { bytes: spent.bytes, objects: spent.requests, entries: 0 },
        ended: noAmount,
      };
    const { admitted = noAmount, ended = noAmount } = this.meters.get(key) ?? {};
    return { admitted, ended };
  }

  askPeersWith(ask: AskPeers | undefined): void {
    this.askPeers = ask;
  }

  /** Takes the amount under all quotas, or under none. */
  private async take(request: Request): Promise<void> {
    const { amount, container } = request;
    const taken: string[] = [];
    try {
      for (const scope of request.scopes) {
        const excess = await this.meterOf(request, scope).take(amount, scope.limit, container);
        if (excess !== undefined) throw quotaExceeded(request, scope, excess);
        taken.push(scope.key);
      }
    } catch (error) {
      this.end(taken, amount);
      throw error;
    }
  }

  private end(keys: readonly string[], amount: Amount): void {
    for (const key of keys) this.meters.get(key)?.end(amount);
  }

  private meterOf({ account }: Request, { key, policy }: Scope): QuotaMeter {
    const { meters, context } = this;
    const known = meters.get(key);
    if (known !== undefined) return known;
    if (meters.size >= metersMax)
      for (const [each, { isIdle }] of meters) if (isIdle) meters.delete(each);
    const meter = new QuotaMeter({
      clock: context.clock,
      random: context.random,
      askPeers: () => this.askPeers?.(key) ?? new Map(),
      log: context.log,
      count: (written, parts) =>
        policy === null
          ? this.countOwn(written, parts)
          : this.countAccount({ account, policy }, written, parts),
    });
    meters.set(key, meter);
    return meter;
  }

  /** As in Swift, a container's `Quota-Count` ignores noncurrent versions. */
  private async countOwn(
    [container]: readonly CountedContainer[],
    parts: PartCounter,
  ): Promise<Amount> {
    if (container === undefined) return noAmount;
    const { bytes, objects, uploads } = await countHoldings(this.context, container, parts);
    return { bytes, objects: objects + uploads, entries: 0 };
  }

  private async countAccount(
    { account, policy }: { readonly account: string; readonly policy: string },
    written: readonly CountedContainer[],
    parts: PartCounter,
  ): Promise<Amount> {
    const { policies } = await this.parts.recentUsage.of(account, written, parts);
    return [...policies]
      .filter(([name]) => policy === '' || name.toLowerCase() === policy)
      .reduce((sum, [, usage]) => plus(sum, amountOf(usage)), noAmount);
  }
}

function amountOf({ bytes, containers, parts, ...usage }: PolicyUsage): Amount {
  const objects = usage.objects + usage.versions + usage.uploads;
  return { bytes, objects, entries: objects + parts + containers };
}

class HeldQuota implements QuotaClaim {
  isOpen = true;
  private readonly threads: ThreadCalls;
  private readonly request: Omit<Request, 'amount'>;
  private held = noAmount;

  constructor(threads: ThreadCalls, request: Omit<Request, 'amount'>) {
    this.threads = threads;
    this.request = request;
  }

  async add(need: Partial<Amount>): Promise<void> {
    const amount = { ...noAmount, ...need };
    const scopes = this.request.scopes.map(({ key, policy, limit }) => {
      const checked = (of: keyof Amount) => (need[of] === undefined ? noLimit : limit[of]);
      const [bytes, objects, entries] = [checked('bytes'), checked('objects'), checked('entries')];
      return { key, policy, limit: { bytes, objects, entries } };
    });
    await this.threads.call(0, 'take quota', [{ ...this.request, scopes, amount }]);
    this.held = plus(this.held, amount);
    if (!this.isOpen) await this.release();
  }

  cover(bytes: number): Promise<void> | undefined {
    return bytes > this.held.bytes ? this.add({ bytes: bytes - this.held.bytes }) : undefined;
  }

  release(): Promise<void> {
    const { held } = this;
    this.isOpen = false;
    this.held = noAmount;
    return this.threads.call(0, 'end quota', [this.request.scopes.map(({ key }) => key), held]);
  }
}

const sizes: Record<keyof Amount, (limit: number) => string> = {
  bytes: renderBytes,
  objects: (limit) => `${limit} ${limit === 1 ? 'object' : 'objects'}`,
  entries: (limit) =>
    `${limit} entries (objects, versions, parts and buckets), which its quota of bytes implies`,
};

function quotaExceeded({ bucket }: Request, { policy }: Scope, { of, limit }: Excess) {
  const owner = policy === null ? `bucket ${bucket}` : 'the project';
  const message =
    `The quota of ${owner}${policy ? ` in the storage policy ${policy}` : ''} is ${sizes[of](limit)}, and this write would exceed it. ` +
    'Delete objects, noncurrent versions or incomplete multipart uploads, or ask for a higher quota';
  const facts = { of, limit, ...(policy === null && { bucket }) };
  return objectFailure('quota-exceeded', message, { facts });
}
