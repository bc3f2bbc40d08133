/**
 * The rate limits of a project and of its buckets. All are system fields of the account, so a
 * bucket that is deleted and created again keeps its limit.
 */
import { Failure } from '#common';
import type { Account } from '../accounts/account-service.ts';
import type { Fields } from '../fields.ts';
import type { RateLimit, Rates } from './quota-service.ts';

export interface AccountRates {
  readonly project: Rates;
  readonly buckets: ReadonlyMap<string, Rates>;
}

const requestsField = 'quota-requests-per-second';
const bytesField = 'quota-bytes-per-second';
/** A query string: `photos=100,&logs=,1048576`. */
const bucketsField = 'quota-bucket-rates';
/** The field must fit into the header in which Swift shows it. */
const bucketsLengthMax = 8_000;

export const rateFields: readonly string[] = [requestsField, bytesField, bucketsField];

const rateForm = /^[1-9]\d{0,15}$/;
const rateOf = (text = ''): number | null => (rateForm.test(text) ? Number(text) : null);
const isLimited = ({ requests, bytes }: Rates): boolean => requests !== null || bytes !== null;

/** Whether `value` is valid for one of `rateFields`. */
export function isRateValue(field: string, value: string): boolean {
  if (field !== bucketsField) return rateForm.test(value);
  if (value.length > bucketsLengthMax) return false;
  return [...new URLSearchParams(value)].every(([bucket, pair]) => {
    const rates = pair.split(',');
    return bucket !== '' && rates.length === 2 && rates.every((one) => !one || rateForm.test(one));
  });
}

export function ratesIn(system: Fields): AccountRates {
  const buckets = new Map<string, Rates>();
  for (const [bucket, pair] of new URLSearchParams(system[bucketsField])) {
    const [requests, bytes] = pair.split(',');
    const rates = { requests: rateOf(requests), bytes: rateOf(bytes) };
    if (isLimited(rates)) buckets.set(bucket, rates);
  }
  const project = { requests: rateOf(system[requestsField]), bytes: rateOf(system[bytesField]) };
  return { project, buckets };
}

/** The fields after a change of one bucket's limits, or the project's. */
export function withRates(system: Fields, change: Partial<Rates>, bucket?: string): Fields {
  const present = ratesIn(system);
  const project = bucket === undefined ? { ...present.project, ...change } : present.project;
  const buckets = new Map(present.buckets);
  if (bucket !== undefined)
    buckets.set(bucket, { requests: null, bytes: null, ...buckets.get(bucket), ...change });
  const listed = [...buckets]
    .filter(([, rates]) => isLimited(rates))
    .map(([name, one]) => `${encodeURIComponent(name)}=${one.requests ?? ''},${one.bytes ?? ''}`)
    .join('&');
  if (listed.length > bucketsLengthMax) {
    const message = `The project has no room for a rate limit of bucket ${bucket}. Limit the project instead, or remove the limits of another bucket`;
    throw new Failure('conflict', 'rate-limits-full', message);
  }
  const fields = Object.entries({
    ...system,
    [requestsField]: String(project.requests ?? ''),
    [bytesField]: String(project.bytes ?? ''),
    [bucketsField]: listed,
  });
  return Object.fromEntries(fields.filter(([name, text]) => text || !rateFields.includes(name)));
}

/** An account's limits, ready for `QuotaService.spend`. */
export interface AccountLimits {
  readonly project: RateLimit | undefined;
  readonly buckets: ReadonlyMap<string, RateLimit>;
}

export function rateLimitsOf({ name, system }: Account): AccountLimits {
  const { project, buckets } = ratesIn(system);
  return {
    project: isLimited(project) ? { key: `rate ${name}`, ...project } : undefined,
    buckets: new Map(
      [...buckets].map(([bucket, rates]) => [bucket, { key: `rate ${name}/${bucket}`, ...rates }]),
    ),
  };
}
