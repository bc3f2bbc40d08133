/** The calls of `pileus quota`: the quotas of the object store and of the services, as one list. */

import { Failure, isFailure } from '#common';
import type { Handlers } from '#core/control/calls/call-table';
import type { ProjectQuotas, RateLimits } from '#core/control/calls/storage-call-table';
import type { Identity, Named } from '#core/identity';
import type { Quotas } from '#core/quotas';
import type { Rates } from '#objects';
import { accountOf } from '#proxy/authenticator';
import type { ObjectStore } from '../../interfaces/storage-calls.ts';

export interface QuotaCallParts {
  readonly identity: Pick<Identity, 'operator'>;
  readonly quotas: Pick<Quotas, 'usage' | 'setLimits' | 'declared'>;
  readonly objects: Pick<ObjectStore, 'buckets' | 'accounts'>;
}

/** Each project costs a count of its buckets. */
const pageMax = 100;
/** The limit of OpenStack's APIs. */
const serviceLimitMax = 2 ** 31 - 1;
const requestRate = 'object.requests_per_second';
const byteRate = 'object.bytes_per_second';

export function quotaCalls({ identity, quotas, objects }: QuotaCallParts): Handlers<'quota-'> {
  const { operator } = identity;
  const show = async ({ id, name }: Named): Promise<ProjectQuotas> => {
    const [limits, rates, stored, services] = await Promise.all([
      objects.buckets.accountQuota(accountOf(id)),
      objects.buckets.rates(accountOf(id)),
      objects.accounts.usage(accountOf(id)),
      quotas.usage(id),
    ]);
    const others = Object.entries(services)
      .sort(([one], [other]) => one.localeCompare(other))
      .map(([resource, { used, limit }]) => [resource, { used, limit: orNone(limit) }] as const);
    const count = stored.objects + stored.versions + stored.uploads;
    return {
      project: name,
      project_id: id,
      quotas: {
        'object.bytes': { used: stored.bytes, limit: limits.bytes },
        'object.count': { used: count, limit: limits.objects },
        ...Object.fromEntries(others),
      },
      rates: {
        ...shownRates(rates.project),
        buckets: rates.buckets.map((one) => ({ name: one.name, ...shownRates(one) })),
      },
    };
  };
  return {
    'quota-list': async ({ after }) => {
      const projects = await operator.listProjects({ after, limit: pageMax });
      const entries: ProjectQuotas[] = [];
      for (const project of projects) entries.push(await show(project));
      return { entries, next: projects[pageMax - 1] };
    },
    'quota-show': async ({ name }) => await show(await operator.get('project', name)),
    'quota-set': async ({ name, bucket, limits }) => {
      const project = await operator.get('project', name);
      const account = accountOf(project.id);
      const { [requestRate]: _requests, [byteRate]: _bytes, ...amounts } = limits;
      const { 'object.bytes': bytes, 'object.count': count, ...others } = amounts;
      const rates = ratesOf(limits);
      if (bucket !== undefined) {
        refuseAmounts(bucket, Object.keys(amounts));
        // The limits of a deleted bucket can still be removed.
        if (Object.values(rates).some((rate) => rate !== null))
          await objects.buckets.show({ account, container: bucket }).catch((cause: unknown) => {
            if (!isFailure(cause, 'missing')) throw cause;
            const message = `Project ${project.name} has no bucket ${bucket}. \`pileus bucket list --project ${project.id}\` lists its buckets. Nothing was changed`;
            throw new Failure(cause.kind, cause.code, message, { cause });
          });
      }
      for (const [resource, limit] of Object.entries(others)) checkLimit(quotas, resource, limit);
      if (Object.keys(rates).length > 0)
        await objects.buckets.setRates(account, {
          ...rates,
          ...(bucket !== undefined && { bucket }),
        });
      if (bytes !== undefined || count !== undefined)
        await objects.buckets.setAccountQuota(account, {
          ...(bytes !== undefined && { bytes: orNone(bytes) }),
          ...(count !== undefined && { objects: orNone(count) }),
        });
      const changes = Object.entries(others).map(([key, limit]) => [key, limit ?? undefined]);
      if (changes.length > 0) await quotas.setLimits(project.id, Object.fromEntries(changes));
      return await show(project);
    },
  };
}

/** The limits without the usage, which costs a count of the project's buckets. */
export async function limitsOf({ quotas, objects }: QuotaCallParts, id: string) {
  const own = await objects.buckets.accountQuota(accountOf(id));
  const { project: rates } = await objects.buckets.rates(accountOf(id));
  const others = Object.entries(await quotas.usage(id));
  return {
    'object.bytes': own.bytes,
    'object.count': own.objects,
    [requestRate]: rates.requests,
    [byteRate]: rates.bytes,
    ...Object.fromEntries(others.map(([resource, { limit }]) => [resource, orNone(limit)])),
  };
}

export const defaultLimits = ({ quotas }: QuotaCallParts) => ({
  'object.bytes': null,
  'object.count': null,
  [requestRate]: null,
  [byteRate]: null,
  ...Object.fromEntries(quotas.declared().map((one) => [one.resource, orNone(one.defaultLimit)])),
});

const orNone = (limit: number | null): number | null =>
  limit !== null && limit >= 0 ? limit : null;

const shownRates = ({ requests, bytes }: Rates): RateLimits => ({
  requests_per_second: requests,
  bytes_per_second: bytes,
});

function ratesOf(limits: Readonly<Record<string, number | null>>): Partial<Rates> {
  const { [requestRate]: requests, [byteRate]: bytes } = limits;
  if (requests === 0 || bytes === 0) {
    const message = 'A rate limit must be at least 1. For no limit, give none. Nothing was changed';
    throw new Failure('invalid', 'bad-arguments', message);
  }
  return {
    ...(requests !== undefined && { requests: orNone(requests) }),
    ...(bytes !== undefined && { bytes: orNone(bytes) }),
  };
}

function refuseAmounts(bucket: string, [resource]: readonly string[]): void {
  if (resource === undefined) return;
  const message = `${resource} cannot be set for bucket ${bucket}: only rate limits can. To limit what it stores, use \`pileus bucket quota\`. Nothing was changed`;
  throw new Failure('invalid', 'bad-arguments', message);
}

function checkLimit(quotas: QuotaCallParts['quotas'], resource: string, limit: number | null) {
  if (!quotas.declared().some((one) => one.resource === resource)) {
    const message = `This cloud has no quota ${resource}, or does not run its service. \`pileus quota show admin\` lists the names. Nothing was changed`;
    throw new Failure('invalid', 'no-such-quota', message);
  }
  if (limit !== null && limit > serviceLimitMax) {
    const message = `The quota ${resource} can be at most ${serviceLimitMax}. For no limit, give none`;
    throw new Failure('invalid', 'bad-arguments', message);
  }
}
