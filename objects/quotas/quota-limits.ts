/** Reads the quotas that Swift's headers store in accounts and containers. */
import type { Account } from '../accounts/account-service.ts';
import type { Container } from '../containers/container-service.ts';
import type { Amount } from './quota-service.ts';

export const quotaField = /^quota-(bytes|count)(?:-policy-(.+))?$/;

export const noLimit = Number.MAX_SAFE_INTEGER;

/**
 * Empty objects, delete markers and metadata take space too, so an account's quota of bytes also
 * limits its entries. `Quota-Count` adds to that limit.
 */
const entriesMin = 1_000;
const bytesPerEntry = 4_096;

const limitOf = (value: string | undefined): number =>
  value !== undefined && /^\d+$/.test(value) ? Math.min(noLimit, Number(value)) : noLimit;

export function containerLimit({ metadata }: Container): Amount | undefined {
  const [bytes, objects] = [limitOf(metadata['quota-bytes']), limitOf(metadata['quota-count'])];
  return bytes === noLimit && objects === noLimit
    ? undefined
    : { bytes, objects, entries: noLimit };
}

type Limits = ReadonlyMap<string, Amount>;

const parsed = new WeakMap<Account, Limits>();

/** By storage policy in lower case. The empty name stands for all policies together. */
export function accountLimits(account: Account): Limits {
  return parsed.getOrInsertComputed(account, () => parseLimits(account));
}

function parseLimits({ metadata, system }: Account): Limits {
  const limits = new Map<string, Amount>();
  for (const [name, value] of [...Object.entries(metadata), ...Object.entries(system)]) {
    const [, kind, policy = ''] = quotaField.exec(name) ?? [];
    if (kind === undefined || limitOf(value) === noLimit) continue;
    let { bytes, objects } = limits.get(policy) ?? { bytes: noLimit, objects: noLimit };
    if (kind === 'bytes') bytes = Math.min(bytes, limitOf(value));
    else objects = Math.min(objects, limitOf(value));
    const entries =
      bytes === noLimit
        ? noLimit
        : entriesMin + Math.floor(bytes / bytesPerEntry) + (objects === noLimit ? 0 : objects);
    limits.set(policy, { bytes, objects, entries });
  }
  return limits;
}
