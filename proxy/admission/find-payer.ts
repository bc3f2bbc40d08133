/** Finds the tenant of a request, and the rate limits that the request counts against. */
import { isFailure, type Logger, messageOf } from '#common';
import {
  type Account,
  type AccountLimits,
  type ObjectService,
  type RateLimit,
  rateLimitsOf,
} from '#objects';

/** What a dialect knows once it has authenticated a request. */
export interface Arrival {
  /** The caller's account. Undefined for an anonymous request. */
  readonly caller: string | undefined;
  /** The addressed account, if the request names it. S3 names only the bucket. */
  readonly account?: string | undefined;
  /** Empty if the request addresses none. */
  readonly bucket: string;
  readonly hasKey: boolean;
}

export interface Payer {
  readonly tenant: string;
  /** The caller is not of the bucket's project, and must not use up its limits by being refused. */
  readonly isStranger: boolean;
  /** The current limits, so that a change applies to running transfers. */
  limits(): readonly RateLimit[];
}

type Lookups = Pick<ObjectService, 'accounts' | 'containers'>;

const none: readonly RateLimit[] = [];
/** Invented bucket names would otherwise be as many tenants. */
export const nobody: Payer = { tenant: 'anonymous', isStranger: true, limits: () => none };
const unlimited: AccountLimits = { project: undefined, buckets: new Map() };
const accountsMax = 10_000;

export class Payers {
  private readonly objects: Lookups;
  private readonly log: Logger;
  private readonly known = new Map<string, { row?: Account; readonly limits: AccountLimits }>();

  constructor(objects: Lookups, log: Logger) {
    this.objects = objects;
    this.log = log;
  }

  /** Synchronous for a cached bucket of the caller's project. */
  find(arrival: Arrival): Payer | Promise<Payer> {
    const { caller, account, bucket } = arrival;
    if (caller === undefined || !this.known.has(caller)) return this.lookUp(arrival);
    const isOwn =
      bucket === '' ||
      (account === undefined
        ? this.objects.containers.findCached(caller, bucket) !== undefined
        : account === caller);
    return isOwn ? this.payerOf(arrival, caller) : this.lookUp(arrival);
  }

  private async lookUp(arrival: Arrival): Promise<Payer> {
    const { caller, account } = arrival;
    const isOwn = caller !== undefined && account === caller;
    const owner = isOwn ? caller : ((await this.findOwner(arrival)) ?? caller);
    if (owner === undefined) return nobody;
    for (const name of [caller ?? owner, owner]) if (!this.known.has(name)) await this.read(name);
    return this.payerOf(arrival, owner);
  }

  /** A project pays for its anonymous clients, or a public bucket would lift its limit. */
  private payerOf({ caller, bucket }: Arrival, owner: string): Payer {
    return {
      tenant: caller ?? `${owner}/${bucket}`,
      isStranger: caller !== owner,
      limits: () => {
        const ofOwner = this.limitsOf(owner);
        const { project } =
          caller === undefined || caller === owner ? ofOwner : this.limitsOf(caller);
        if (project === undefined && ofOwner.buckets.size === 0) return none;
        return [project, ofOwner.buckets.get(bucket)].filter((limit) => limit !== undefined);
      },
    };
  }

  private async findOwner({ caller, account, bucket }: Arrival): Promise<string | undefined> {
    if (bucket === '') return undefined;
    const { containers } = this.objects;
    try {
      const finding =
        account === undefined
          ? containers.resolve(bucket, caller)
          : containers.open(account, bucket);
      return (await finding).account;
    } catch (error) {
      // The operation reports these, in its dialect's words.
      if (isFailure(error, 'missing') || isFailure(error, 'invalid')) return undefined;
      throw error;
    }
  }

  /** The last known limits apply while the row is read again, and if it cannot be read. */
  private limitsOf(account: string): AccountLimits {
    const row = this.objects.accounts.peek(account);
    const known = this.known.get(account);
    if (known?.row === row) return known.limits;
    if (!(row instanceof Promise)) return this.learn(account, row);
    void this.read(account, row);
    return known?.limits ?? unlimited;
  }

  private async read(account: string, row = this.objects.accounts.peek(account)): Promise<void> {
    try {
      this.learn(account, await row);
    } catch (error) {
      this.log.debug({ account, reason: messageOf(error) }, 'cannot read the rate limits');
      if (!this.known.has(account)) this.learn(account, undefined);
    }
  }

  private learn(account: string, row: Account | undefined): AccountLimits {
    const { known } = this;
    if (known.size >= accountsMax) known.clear();
    const limits = row === undefined ? unlimited : rateLimitsOf(row);
    known.set(account, { ...(row && { row }), limits });
    return limits;
  }
}
