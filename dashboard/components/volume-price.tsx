import { defaultType } from '../api/volumes.ts';
import { useCollection } from '../live/collection.ts';
import { Price } from './price.tsx';

/** Of a new disk, in GiB. */
export function VolumePrice({ size }: { readonly size: number }) {
  const type = useCollection(defaultType)?.[0]?.name;
  const isSize = Number.isInteger(size) && size > 0;
  if (type === undefined || !isSize) return null;
  return <Price of={[{ kind: 'volume', facts: { size_gib: size, type } }]} />;
}
