/** The limits of quotas, as arguments and as text. */
import { renderBytes } from '#common/amounts';
import { integerArgument, rateLimitArgument, sizeArgument } from '../options.ts';

const noLimit = -1;
const isNone = (text: string): boolean => ['none', 'unlimited', '-1'].includes(text);

export const bytesLimit = (text: string): number =>
  isNone(text) ? noLimit : text === '0' ? 0 : sizeArgument(text);

export const rateLimit = (text: string): number =>
  isNone(text) ? noLimit : rateLimitArgument(text);

export const countLimit = (text: string): number =>
  isNone(text) ? noLimit : integerArgument(0, 1e15)(text);

export const renderLimit = (limit: number | null, unit: 'bytes' | 'count'): string =>
  limit === null ? 'none' : unit === 'bytes' ? renderBytes(limit) : String(limit);

/** `1 GiB of 10 GiB`, or the usage alone if there is no limit. */
export const renderUsage = (used: number, limit: number | null, unit: 'bytes' | 'count'): string =>
  renderLimit(used, unit) + (limit === null ? '' : ` of ${renderLimit(limit, unit)}`);
