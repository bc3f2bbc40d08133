/** What the space on all devices is used for. */
import { type Health, spaceParts } from '../../api/cloud.ts';
import { Card, DetailList } from '../../components/layout.tsx';
import { size } from '../../i18n/index.ts';
import { p } from '../../i18n/overview.ts';

export function Space({ cloud: { space, capacity } }: { readonly cloud: Health }) {
  if (space === undefined) return null;
  const words = p.cluster.space;
  const parts = spaceParts.map((part) => [words[part], size(space[part])]);
  for (const { code, freeBytes, limitedBy } of capacity.policies ?? [])
    parts.push([words.fits(code), words.until(size(freeBytes), limitedBy.join(', '))]);
  if (capacity.fill) parts.push([words.otherPrograms, size(capacity.fill.otherBytes)]);
  const hint = space.savedBytes > 0 && { hint: words.saved(size(space.savedBytes)) };
  return (
    <Card title={`${words.title}: ${size(space.totalBytes)}`} {...hint}>
      <DetailList of={Object.fromEntries(parts)} />
    </Card>
  );
}
