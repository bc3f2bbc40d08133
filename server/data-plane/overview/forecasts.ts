/** Forecasts the effect of losing a device or a zone, or of joining a machine. */

import { Failure } from '#common';
import { nodeName } from '#membership/membership';
import type { MemberEntry } from '#membership/record/cluster-record';
import { formRing } from '#membership/record/form-ring';
import { planRing, type RingPlan } from '#membership/ring/ring-plan';
import { findUnhealthy } from '#membership/ring/unhealthy-devices';
import type { CloudStatus } from '#membership/status/cloud-status';
import { deviceLines } from '#membership/status/device-status';
import { forecastOf, storageStateOf } from '#membership/status/machine-status';
import type { LossForecast } from '#membership/status/machine-types';
import { storageConsequences } from '#membership/status/storage-loss';
import { codesInUse } from '#membership/status/watch-status';
import { expectedBytesPerSecond } from '#replicator';
import type { CallArguments } from '../../operator/call-table.ts';
import type { RoleContext } from '../../process/context.ts';
import type { OverviewParts } from './open-overview.ts';

export async function forecastLoss(
  parts: OverviewParts,
  { of, name }: CallArguments<'forecast-loss'>,
): Promise<LossForecast> {
  const devices = await deviceLines(parts);
  const lost = [...devices].flatMap(([id, one]) =>
    (of === 'device' ? one.name : `r${one.region}z${one.zone}`) === name ? id : [],
  );
  if (lost.length === 0) {
    const message = `The ring has no ${of} ${name}. Name a device like d1, and a zone like r1z2`;
    throw new Failure('missing', 'no-such-device', message);
  }
  const state = storageStateOf({ membership: parts.membership, devices, codes: codesInUse(parts) });
  return forecastOf(storageConsequences(state, { of, devices: new Set(lost) }));
}

/** The plan for one more member, in a zone of its own. */
export async function forecastJoin(
  parts: OverviewParts,
  settings: RoleContext['settings'],
  { deviceBytes }: CallArguments<'forecast-join'>,
): Promise<RingPlan> {
  const { membership, replicator } = parts;
  const { ring } = membership.map;
  const status = await parts.status();
  const present = presentMembers(parts, status);
  const newcomer = memberEntry('(new)', {
    zone: Math.max(...status.devices.map(({ zone }) => zone)) + 1,
    region: present[0]?.region ?? 1,
    isPlaced: false,
    devices: deviceBytes.map((sizeBytes, at) => ({ id: ring.devices.length + at, sizeBytes })),
  });
  const members = [...present, newcomer];
  const target = formRing({ ring, goal: ring, members, leaving: new Set(), portOf: () => 1 });
  if (target === undefined) {
    const message =
      'No data would move yet: two machines need two devices on the first. Join a third machine too, or add a device';
    throw new Failure('conflict', 'too-few-devices', message);
  }
  return planRing({
    ring,
    target,
    replicator,
    nodeOf: (id) => (id < ring.devices.length ? nodeName(membership, id) : newcomer.name),
    unwell: await findUnhealthy(membership.devices),
    partitionsMax: settings.cloud.waveMovesMax,
    bytesPerSecond: expectedBytesPerSecond(settings.replicator),
  });
}

function presentMembers(
  { membership }: OverviewParts,
  { machines, devices, capacity }: CloudStatus,
): MemberEntry[] {
  const sharers = (name: string) =>
    capacity.sharedFileSystems.find((names) => names.includes(name))?.length ?? 1;
  return machines
    .filter(({ kind }) => kind === 'member')
    .map(({ name, zone, region }) =>
      memberEntry(name, {
        zone: zone ?? 1,
        region: region ?? 1,
        isPlaced: membership.isMember,
        devices: devices
          .filter(({ node, state }) => node === name && state !== 'failed')
          .map((device) => ({
            id: membership.view.devices.findIndex((one) => one?.device === device.name),
            sizeBytes: device.usedBytes + device.freeBytes / sharers(device.name),
          })),
      }),
    );
}

const memberEntry = (
  name: string,
  placement: Pick<MemberEntry, 'zone' | 'region' | 'isPlaced' | 'devices'>,
): MemberEntry => ({
  name,
  id: name,
  processName: name,
  host: name,
  portBase: 0,
  state: 'active',
  ...placement,
});
