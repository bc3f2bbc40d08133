/** The cluster map of a first start on one machine. */
import { sumOf } from '#common';
import type { ObjectSettings } from '#objects';
import {
  decodeRingFile,
  dispersedClasses,
  parseRingSpec,
  type Ring,
  withDetectedClasses,
} from '#ring';
import { type ClusterMap, loadMap, saveMap } from '../cluster-map.ts';
import type { DataFolder } from '../folder/data-folder.ts';
import { deviceName } from '../folder/device-name.ts';
import { currentRelease } from '../map-release.ts';
import { surveyEmpty } from './class-survey.ts';
import { withPolicyTables } from './first-table.ts';
import { type DeviceDisks, drivesOf, sizesOf } from './hardware.ts';
import { roundWeight } from './new-devices.ts';
import { replicasFor } from './replica-count.ts';
import { buildForHardware } from './ring-plan.ts';

interface RingSettings {
  readonly cloud: Readonly<Record<'devices' | 'replicas' | 'partPower', number>>;
  readonly proxy: Pick<ObjectSettings, 'erasurePolicies'>;
}

/** The options of a first start. */
interface RingChoice {
  readonly replicas?: number;
  readonly region?: number | undefined;
  examineDisks?(ids: readonly number[]): Promise<DeviceDisks>;
}

const meanWeight = 100;

/** Each drive is a zone, and the weights follow the sizes. */
async function firstRing(
  settings: RingSettings,
  { replicas: chosenReplicas, region = 1, examineDisks }: RingChoice,
): Promise<Ring> {
  const length = Math.max(settings.cloud.devices, chosenReplicas ?? 0);
  const ids = Array.from({ length }, (_, id) => id);
  const disks: DeviceDisks = (await examineDisks?.(ids)) ?? new Map();
  const sizes = sizesOf(disks);
  const isSized = ids.every((id) => (sizes.get(id) ?? 0) > 0);
  const perByte = (meanWeight * length) / sumOf([...sizes.values()]);
  const devices = ids.map((id) => ({
    id,
    region,
    zone: id + 1,
    ip: '127.0.0.1',
    port: 6200,
    device: deviceName(id),
    weight: isSized ? roundWeight((sizes.get(id) ?? 0) * perByte) : meanWeight,
  }));
  const replicas =
    chosenReplicas ?? Math.min(settings.cloud.replicas || replicasFor(ids, disks), length);
  const spec = parseRingSpec({
    part_power: settings.cloud.partPower,
    replicas,
    overload: 0,
    devices,
  });
  const [classes, driveOf] = [surveyEmpty(disks), drivesOf(disks)];
  const known = { ...spec, devices: withDetectedClasses(spec.devices, classes) };
  const mixed = buildForHardware(known, undefined, { driveOf });
  const ring = dispersedClasses({ ...known, width: replicas, driveOf }).includes('ssd')
    ? buildForHardware(known, mixed, { driveOf, growth: { widths: [], classes } })
    : mixed;
  return withPolicyTables(ring, settings.proxy.erasurePolicies);
}

/** Loads or creates the map. A data folder of an early release has only a ring file. */
export async function ensureMap(
  folder: DataFolder,
  clusterId: string,
  settings: RingSettings,
  choice: RingChoice = {},
): Promise<ClusterMap> {
  const known = loadMap(folder);
  if (known !== undefined) return known;
  const path = folder.path('ring', 'storage.ring.gz');
  const first = { clusterId, epoch: 1, nodes: [] };
  const map = folder.files.existsSync(path)
    ? { ...first, ring: decodeRingFile(folder.files.readFileSync(path)) }
    : {
        ...first,
        ring: await firstRing(settings, choice),
        releaseMin: currentRelease,
        replicasFollowDisks: choice.replicas === undefined && settings.cloud.replicas === 0,
      };
  saveMap(folder, map);
  return map;
}
