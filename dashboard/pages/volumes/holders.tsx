/** Who may write a volume, and the exports that have lost it. */
import type { VolumeHolder, VolumeStatistics } from '../../api/volumes/statistics.ts';
import { releaseVolume } from '../../api/volumes/volumes.ts';
import { ActionButtons } from '../../components/actions.tsx';
import { confirmAction } from '../../components/form.tsx';
import { Card } from '../../components/layout.tsx';
import { Name } from '../../components/name.tsx';
import { formatDateTime } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';

export function Holders({ of }: { readonly of: VolumeStatistics }) {
  const { volume_id: id, holders, fenced } = of;
  if (holders.length + fenced.length === 0) return null;
  const words = p.volumes.holders;
  const isReleasable = fenced.length > 0 || holders.some(({ connected }) => !connected);
  const run = () => confirmAction(words.release, words.releaseWarning, () => releaseVolume(id));
  return (
    <Card
      title={words.title}
      actions={
        <ActionButtons of={[isReleasable && { label: words.release, icon: 'unlink', run }]} />
      }
    >
      <ul class="rows">
        {holders.map((holder) => (
          <li key={holder.attachment}>
            <span>
              <Name of={nameOf(holder)} /> <bdi class="mono">{holder.host}</bdi>
              <br />
              <small>{holder.connected ? words.connected : words.unconnected}</small>
            </span>
            {holder.since && (
              <small>{p.volumes.connectedSince(formatDateTime(holder.since))}</small>
            )}
          </li>
        ))}
        {fenced.map((name) => (
          <li key={name}>
            <Name of={name || p.volumes.clientKinds.nbd} />
            <small>{words.fenced}</small>
          </li>
        ))}
      </ul>
    </Card>
  );
}

const nameOf = ({ kind, attachment }: VolumeHolder): string =>
  kind === 'server' ? p.volumes.clientKinds.server : attachment || p.volumes.clientKinds.nbd;
