/** Added devices, and their weights: the same weight per byte as the devices in use have. Pure. */
import { sumOf } from '#common';
import { newMark, Ring, type RingDevice } from '#ring';
import { type DeviceDisks, sizesOf } from './hardware.ts';

export function newDevice(
  device: Pick<RingDevice, 'id' | 'region' | 'zone' | 'ip' | 'port' | 'device'>,
): RingDevice {
  const { ip: replicationIp, port: replicationPort } = device;
  return { ...device, weight: 0, meta: newMark, replicationIp, replicationPort };
}

/** The same ring, with devices that hold nothing yet. */
export function withDevices(ring: Ring, added: readonly RingDevice[]): Ring {
  const devices = [...ring.devices];
  for (const device of added) devices[device.id] = device;
  for (let id = 0; id < devices.length; id++) devices[id] ??= undefined;
  return new Ring({ ...ring, devices, version: (ring.version ?? 0) + 1 });
}

export const isNewDevice = (device: RingDevice | undefined): device is RingDevice =>
  device?.meta === newMark && device.weight === 0;

export const roundWeight = (weight: number): number => Number(weight.toPrecision(3));

/** By device name. A device that does not answer, or has no space, gets no weight. */
export function newWeights({ devices }: Ring, disks: DeviceDisks): Record<string, number> {
  const isCounted = (id: number) => (devices[id]?.weight ?? 0) > 0 || isNewDevice(devices[id]);
  const sizes = sizesOf(new Map([...disks].filter(([id]) => isCounted(id))));
  const sized = [...sizes].flatMap(([id, bytes]) => {
    const device = devices[id];
    return device === undefined || bytes === 0 ? [] : { device, bytes };
  });
  const models = sized.filter(({ device }) => device.weight > 0);
  const modelBytes = sumOf(models.map(({ bytes }) => bytes));
  const perByte =
    modelBytes > 0 ? sumOf(models.map(({ device }) => device.weight)) / modelBytes : 2 ** -30;
  return Object.fromEntries(
    sized
      .filter(({ device }) => isNewDevice(device))
      .map(({ device, bytes }) => [device.device, roundWeight(bytes * perByte)]),
  );
}
