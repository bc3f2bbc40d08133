/** A volume's figures, as both the list and the page show them. */
import type { Io, IoSeries, VolumeStatistics } from '../../api/volumes/statistics.ts';
import type { Volume } from '../../api/volumes/volumes.ts';
import { Name } from '../../components/name.tsx';
import { duration, latency, rate, size, w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { ServerLink } from '../servers/server-state.tsx';

/** The volume API rounds a size up to GiB. */
export const sizeOf = (volume: Volume, figures: VolumeStatistics | undefined): number =>
  figures?.size_bytes ?? volume.size * 1024 ** 3;

export const sizeOrUnknown = (bytes: number | null): string =>
  bytes === null ? w.unknown : size(bytes);

export const lagText = (seconds: number | null): string =>
  seconds === null ? p.replication.lagUnknown : duration(seconds, Math.ceil);

export const UsedBar = ({ of }: { readonly of: VolumeStatistics }) =>
  of.used_bytes === null ? null : (
    <progress max={of.size_bytes} value={of.used_bytes} aria-label={p.volumes.used} />
  );

export const Attachments = ({ volume }: { readonly volume: Volume }) => (
  <ul class="plain">
    {volume.attachments.map(({ attachment_id, server_id, host_name, device }) => (
      <li key={attachment_id}>
        {server_id ? (
          <ServerLink id={server_id} />
        ) : (
          <Name of={(host_name === 'export' ? device : host_name) ?? ''} />
        )}
      </li>
    ))}
  </ul>
);

const iopsOf = (io: Io): number[] =>
  io.reads_per_second.map((reads, at) => (reads ?? 0) + (io.writes_per_second[at] ?? 0));

export const currentIops = (io: Io | null): number => (io && iopsOf(io).at(-1)) ?? 0;

/** A line of the IOPS, and the figures of the last interval. */
export function IoSummary({ io }: { readonly io: Io }) {
  const last = (name: IoSeries) => io[name].at(-1) ?? 0;
  const iops = currentIops(io);
  const busyMs =
    last('read_latency_ms') * last('reads_per_second') +
    last('write_latency_ms') * last('writes_per_second');
  const values = iopsOf(io);
  const most = Math.max(...values) || 1;
  const points = values.map((value, at) => `${at - values.length + 1},${-value / most}`);
  return (
    <div class="io">
      <svg viewBox="-30 -1.1 30 1.2" preserveAspectRatio="none" aria-hidden="true">
        <polyline points={points.join(' ')} />
      </svg>
      <bdi>{rate(iops)} IOPS</bdi>
      {iops > 0 && (
        <small>
          {size(last('read_bytes_per_second') + last('written_bytes_per_second'))}/s ·{' '}
          {latency(busyMs / iops / 1_000)}
        </small>
      )}
    </div>
  );
}
