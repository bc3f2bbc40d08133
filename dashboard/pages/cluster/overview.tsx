/** The operator's part of the home page: health, capacity, traffic and the largest resources. */

import type { ComponentChildren } from 'preact';
import { type Health, type Host, health, hosts } from '../../api/cloud.ts';
import { type History, historyOf } from '../../api/cluster/overview.ts';
import { isStorageOnly } from '../../api/session.ts';
import { type Alarm, firingAlarms } from '../../api/usage/alarms.ts';
import { lineText } from '../../components/command.tsx';
import { Card, DetailList, Section, Tile } from '../../components/layout.tsx';
import { nameColumn, Table, textColumn, timeColumn } from '../../components/table.tsx';
import { ago, duration, integer, moment, size, w } from '../../i18n/index.ts';
import { p } from '../../i18n/overview.ts';
import { useLoaded } from '../../live/use-loaded.ts';
import { usePolled, usePolling } from '../../live/use-polled.ts';
import { useProjectNames } from '../admin/project-names.ts';
import { Figures, Incident, Sentences } from './incident.tsx';
import { Largest } from './largest.tsx';
import { MachineStrip } from './machine-summary.tsx';
import { JoinedRegions } from './regions.tsx';
import { Repair, RingChange } from './ring-change.tsx';
import { Space } from './space.tsx';
import { StatusText } from './status-text.tsx';
import { chosenSpan, Traffic } from './traffic.tsx';

export function Overview({ children }: { readonly children: ComponentChildren }) {
  const cloud = usePolled(health, 2_000)?.[0];
  const span = chosenSpan();
  const [history, source] = useLoaded(span, () => historyOf(span), 5_000);
  usePolling(source);
  return (
    <>
      <Incident />
      {cloud && (
        <Figures>
          {cloud.capacity.fill?.warning && (
            <p class="notice">
              <StatusText of={cloud.capacity.fill.warning} />
            </p>
          )}
          {!cloud.isWithoutController && !isStorageOnly() && <FiringAlarms />}
          <Totals cloud={cloud} growth={history?.growth} />
          <MachineStrip cloud={cloud} />
          <Repair cloud={cloud} />
          <RingChange change={cloud.ring} />
        </Figures>
      )}
      {!cloud?.isWithoutController && children}
      {cloud && (
        <Figures hasNote={false}>
          <Traffic history={history} source={source} />
          <Space cloud={cloud} />
          <JoinedRegions regions={cloud.joinedRegions} />
          {!cloud.isWithoutController && <Largest limit={5} />}
          <Card title={w.details}>
            <DetailList
              of={{
                [p.cloud.version]: cloud.commit
                  ? `${cloud.version} (${cloud.commit})`
                  : cloud.version,
                [p.cloud.uptime]: duration(cloud.uptimeSeconds),
                [p.cloud.copies]:
                  !cloud.isWithoutController &&
                  p.cloud.compared(cloud.copies.comparedSecondsAgo ?? undefined),
                [p.cloud.storedData]: verified(cloud.verification),
                [p.cloud.notes]: cloud.notes.length > 0 && <Sentences of={cloud.notes} />,
              }}
            />
          </Card>
        </Figures>
      )}
    </>
  );
}

function verified({ completedAt, lost, unavailable }: NonNullable<Health['verification']>): string {
  if (completedAt === null || lost === null) return p.cloud.notVerified;
  return p.cloud.verified(moment(completedAt), integer(lost), integer(unavailable ?? 0));
}

function Totals({
  cloud,
  growth,
}: {
  readonly cloud: Health;
  readonly growth: History['growth'] | undefined;
}) {
  const { capacity, machines, devices, replicas } = cloud;
  const failed = devices.filter(({ state }) => state === 'failed').length;
  const count = (all: readonly { readonly state: string }[], isGood: (state: string) => boolean) =>
    w.home.of(integer(all.filter(({ state }) => isGood(state)).length), integer(all.length));
  return (
    <div class="tiles">
      <CapacityTile
        label={p.cluster.usable}
        icon="bucket"
        used={capacity.usedBytes}
        free={capacity.freeBytes}
        note={p.cluster.replicas(replicas)}
      />
      <CapacityTile
        label={p.cluster.raw}
        icon="volume"
        used={capacity.rawUsedBytes}
        free={capacity.rawFreeBytes}
        note={
          failed > 0 ? p.cluster.withoutFailed(failed) : p.cluster.free(size(capacity.rawFreeBytes))
        }
      />
      <ClassTiles capacity={capacity} />
      <Tile label={p.cluster.fullIn} icon="history" value={timeUntilFull(capacity)}>
        <small>
          {capacity.fill && (
            <>
              {p.cluster.fullest(integer(capacity.fill.percent))}
              <br />
            </>
          )}
          {growth
            ? p.cluster.trend(
                `${growth.bytes_per_second < 0 ? '−' : '+'}${size(Math.abs(growth.bytes_per_second) * 86_400)}`,
                duration(growth.observed_seconds),
              )
            : growth === null && p.cluster.noTrend}
        </small>
      </Tile>
      {!cloud.isWithoutController && !isStorageOnly() && <ComputeTile />}
      <Tile
        label={p.cluster.machinesUp}
        icon="host"
        href="/machines"
        value={count(machines, (state) => state !== 'down')}
      >
        <small>
          {p.cloud.healthyDevices}: {count(devices, (state) => state === 'ok')}
        </small>
      </Tile>
      {cloud.backup && <BackupTile {...cloud.backup} />}
    </div>
  );
}

/** The raw space of the SSDs and of the hard disks, if there are both. */
function ClassTiles({ capacity: { classes = [], fill } }: Pick<Health, 'capacity'>) {
  return classes.map(({ name, rawUsedBytes, rawFreeBytes }) => {
    const seconds = fill?.classes?.find((one) => one.name === name)?.fullInSeconds;
    const forecast = seconds ? ` · ${p.cluster.fullIn}: ${duration(seconds)}` : '';
    return (
      <CapacityTile
        key={name}
        label={name.toUpperCase()}
        icon="volume"
        used={rawUsedBytes}
        free={rawFreeBytes}
        note={p.cluster.free(size(rawFreeBytes)) + forecast}
      />
    );
  });
}

/** What servers have been given of the hosts' memory and processors. */
function ComputeTile() {
  const all = usePolled(hosts, 15_000) ?? [];
  const sum = (of: (host: Host) => number) => all.reduce((total, host) => total + of(host), 0);
  const bytes = sum((one) => one.memory_mib) * 2 ** 20;
  const used = sum((one) => one.memory_used_mib) * 2 ** 20;
  const cpus = w.home.of(integer(sum((one) => one.vcpus_used)), integer(sum((one) => one.vcpus)));
  if (all.length === 0) return null;
  return (
    <CapacityTile
      label={w.home.uses.memory}
      icon="server"
      used={used}
      free={bytes - used}
      note={`${w.home.uses.cpus}: ${cpus}`}
    />
  );
}

function BackupTile({ protection, problems }: NonNullable<Health['backup']>) {
  const { newest, provenUs } = protection ?? {};
  const proof = provenUs ? p.cloud.backupProven(ago(provenUs / 1000)) : p.cloud.backupUnproven;
  return (
    <Tile
      label={p.cloud.backup}
      icon="history"
      value={newest ? ago(newest.startedUs / 1000) : p.cloud.noBackup}
    >
      <small>
        {protection ? proof : <code>{lineText(['pileus', 'backup', 'protect'])}</code>}
        {problems.length > 0 && ` · ${p.cloud.backupFailing}`}
      </small>
    </Tile>
  );
}

interface CapacityProps {
  readonly label: string;
  readonly icon: 'bucket' | 'volume' | 'server';
  readonly used: number;
  readonly free: number;
  readonly note: string;
}

const CapacityTile = ({ label, icon, used, free, note }: CapacityProps) => (
  <Tile label={label} icon={icon} value={size(used + free)}>
    <progress max={used + free || 1} value={used} aria-label={label} />
    <small>
      {p.cluster.used(size(used))}
      <br />
      {note}
    </small>
  </Tile>
);

function timeUntilFull({ fill }: Health['capacity']): string | undefined {
  if (fill === undefined) return undefined;
  const { fullInSeconds, rawGrowthBytesPerDay } = fill;
  if (fullInSeconds === 0) return p.cluster.fullNow;
  if (fullInSeconds !== null) return duration(fullInSeconds);
  if (rawGrowthBytesPerDay === null) return undefined;
  return rawGrowthBytesPerDay > 0 ? p.cluster.overFiveYears : p.cluster.notGrowing;
}

function FiringAlarms() {
  const rows = usePolled(firingAlarms, 15_000);
  const projectName = useProjectNames();
  if (!rows?.length && firingAlarms.problem.value === undefined) return null;
  return (
    <Section title={w.home.firing}>
      <Table<Alarm>
        rows={rows}
        source={firingAlarms}
        columns={[
          nameColumn('alarm'),
          textColumn(w.project, (row) => projectName(row.project_id)),
          textColumn(p.cluster.reason, (row) => row.state_reason),
          timeColumn(p.cluster.since, (row) => row.state_timestamp),
        ]}
      />
    </Section>
  );
}
