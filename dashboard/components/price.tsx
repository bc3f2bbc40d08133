/** A price estimate, if the cloud has prices. */

import { isStorageOnly } from '../api/session.ts';
import { estimateOf, type Priced } from '../api/usage/costs.ts';
import { money, w } from '../i18n/index.ts';
import { useDebouncedRequest } from '../live/use-debounced-request.ts';
import { useIsOffered } from './offered.ts';

export function Price({ of }: { readonly of: readonly Priced[] }) {
  const isOffered = useIsOffered()({});
  const { found } = useDebouncedRequest(
    !isOffered || of.length === 0 || isStorageOnly() ? undefined : JSON.stringify(of),
    () => estimateOf(of),
  );
  if (found === undefined) return null;
  const { currency, hour, month } = found;
  return (
    <p class="muted">{w.price(money(Number(hour), currency), money(Number(month), currency))}</p>
  );
}

export function VolumePrice({
  sizeGib,
  type,
}: {
  readonly sizeGib: number;
  readonly type: string | undefined;
}) {
  if (!type || !Number.isInteger(sizeGib) || sizeGib < 1) return null;
  return <Price of={[{ kind: 'volume', facts: { size_gib: sizeGib, type } }]} />;
}
