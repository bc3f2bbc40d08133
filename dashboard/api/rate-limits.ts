/** Reads and sets the rate limits of a project and its buckets. */

import { accountPath } from './buckets/requests.ts';
import { call, fetchChecked, unless } from './http.ts';

/** For each second, as decimal numbers. Empty for no limit. */
export interface Rates {
  readonly requests: string;
  readonly bytes: string;
}

/** By bucket. The empty name stands for the project. */
export type RateLimits = ReadonlyMap<string, Rates>;

const noRates: Rates = { requests: '', bytes: '' };

const requestsHeader = 'X-Account-Quota-Requests-Per-Second';
const bytesHeader = 'X-Account-Quota-Bytes-Per-Second';
const bucketsHeader = 'X-Account-Quota-Bucket-Rates';

/** Includes the buckets without a limit. Undefined if the user may not see the account. */
export async function rateLimitsOf(project: string): Promise<RateLimits | undefined> {
  const answer = await unless(403, fetchChecked(`${accountPath(project)}?format=json`));
  if (answer === undefined) return undefined;
  const header = (name: string) => answer.headers.get(name) ?? '';
  const limits = new Map([['', { requests: header(requestsHeader), bytes: header(bytesHeader) }]]);
  const buckets: readonly { readonly name: string }[] = await answer.json();
  for (const { name } of buckets) limits.set(name, noRates);
  for (const [name, pair] of new URLSearchParams(header(bucketsHeader))) {
    const [requests = '', bytes = ''] = pair.split(',');
    limits.set(name, { requests, bytes });
  }
  return limits;
}

/** Null removes a limit, and undefined keeps the limit. */
export type RateChange = Readonly<Record<keyof Rates, number | null | undefined>>;

/** Uses the call of `pileus quota`, since Swift's header replaces the limits of all buckets. */
export async function setRates(
  project: string,
  bucket: string,
  { requests, bytes }: RateChange,
): Promise<void> {
  const limits = { 'object.requests_per_second': requests, 'object.bytes_per_second': bytes };
  const body = { name: project, limits, ...(bucket && { bucket }) };
  await call('/api/control/v1/tenants/quota-set', { method: 'POST', body });
}
