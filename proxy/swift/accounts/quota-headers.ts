/**
 * Account quotas, which reseller admins set. The legacy `X-Account-Meta-Quota-Bytes` is stored as
 * metadata; `X-Account-Quota-{Bytes,Count}[-Policy-NAME]` are stored as system fields, and so
 * are the rate limits, such as `X-Account-Quota-Requests-Per-Second`.
 */

import { type Account, type Fields, quotaField, rateFields } from '#objects';
import type { Exchange } from '../../exchange.ts';
import { toFields } from '../metadata.ts';
import { titleCase } from '../text.ts';

const header = /^x-(remove-)?account-(meta-)?(quota-.+)$/;

export interface QuotaHeader {
  readonly isMetadata: boolean;
  readonly field: string;
  /** Empty for a removal. */
  readonly value: string;
}

export function quotaHeaders({ headers }: Exchange): readonly QuotaHeader[] {
  const found: QuotaHeader[] = [];
  for (const name of Object.keys(headers)) {
    const match = name.startsWith('x-') ? header.exec(name) : null;
    if (match === null) continue;
    const [, removes, meta, quota = ''] = match;
    if (!quotaField.test(quota) && (meta !== undefined || !rateFields.includes(quota))) continue;
    const value = removes === undefined ? headers[name] : '';
    found.push({ isMetadata: meta !== undefined, field: quota, value: String(value ?? '') });
  }
  return found;
}

export function applyQuotas(exchange: Exchange, system: Fields): Fields {
  const own = quotaHeaders(exchange).filter(({ isMetadata }) => !isMetadata);
  if (own.length === 0) return system;
  const next = new Map(Object.entries(system));
  for (const { field: name, value } of own)
    if (value === '') next.delete(name);
    else next.set(name, value);
  return toFields(next);
}

export function writeQuotas(headers: Record<string, string | number>, { system }: Account): void {
  for (const [name, value] of Object.entries(system))
    if (quotaField.test(name) || rateFields.includes(name))
      headers[titleCase(`x-account-${name}`)] = value;
}
