/** Retry delays. The dashboard imports no other module, so it cannot use those of `common/`. */

/** Doubles with each earlier retry, up to `maxMs`. */
export const backoffMs = (retries: number, limits: { firstMs: number; maxMs: number }): number =>
  Math.min(limits.firstMs * 2 ** retries, limits.maxMs);

export const sleep = (ms: number): Promise<void> =>
  new Promise((resolve) => setTimeout(resolve, ms));
