/** The option `--erasure` of `pileus bucket create`. */

import { InvalidArgumentError } from 'commander';
import type { CodeForecast } from '#membership/status/code-choice';
import type { Code } from '#quorum';

export function parseCode(text: string): Code {
  const [k = 0, m = 0] = /^(\d+)\+(\d+)$/.exec(text)?.slice(1).map(Number) ?? [];
  if (k >= 1 && k <= 48 && m >= 1 && m <= 16) return { k, m };
  throw new InvalidArgumentError(
    'Write 1 to 48 data and 1 to 16 parity fragments, like 4+2. Name the bucket before --erasure.',
  );
}

export async function renderForecast({
  code: { k, m },
  survives,
  largest,
  lowers,
}: CodeForecast): Promise<string> {
  // This import loads the ring's code, which other commands do not need.
  const { isSmaller } = await import('#membership/ring/failure-domains');
  const cost = `The erasure code ${k}+${m} stores ${Number(((k + m) / k).toFixed(2))} bytes for each byte`;
  if (largest === 'device')
    return `${cost}. All devices are on one disk, whose loss it cannot survive.`;
  if (isSmaller(survives, largest))
    return `${cost}. Warning: it does not survive the loss of a ${isSmaller(survives, 'disk') ? 'disk' : largest}.`;
  const warning = lowers === undefined ? '' : ' Warning: new objects are refused during that loss.';
  return `${cost}, and survives the loss of any one ${survives}.${warning}`;
}
