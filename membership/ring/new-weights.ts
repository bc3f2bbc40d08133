/** The weights of added devices: the same for each byte as the devices in use have. */
import { isFailure, sumOf, unlessLate } from '#common';
import { newMark, type RingDevice } from '#ring';
import type { Membership } from '../membership.ts';

const answerMsMax = 5_000;

export const isNewDevice = (device: RingDevice | undefined): device is RingDevice =>
  device?.meta === newMark && device.weight === 0;

/** By device name. A device that does not answer gets none. */
export async function newWeights({
  map,
  devices,
  clock,
}: Pick<Membership, 'map' | 'devices' | 'clock'>): Promise<Record<string, number>> {
  if (!map.ring.devices.some(isNewDevice)) return {};
  const measure = async (device: RingDevice | undefined) => {
    const service = device && devices.get(device.id);
    if (device === undefined || service === undefined) return [];
    try {
      const status = await unlessLate(clock, answerMsMax, service.status());
      if (status === undefined || status.state === 'failed') return [];
      return [{ device, bytes: status.usedBytes + status.freeBytes }];
    } catch (error) {
      if (!isFailure(error)) throw error;
      return [];
    }
  };
  const sized = (await Promise.all(map.ring.devices.map(measure))).flat();
  const models = sized.filter(({ device }) => device.weight > 0);
  const modelBytes = sumOf(models.map(({ bytes }) => bytes));
  const perByte =
    modelBytes > 0 ? sumOf(models.map(({ device }) => device.weight)) / modelBytes : 2 ** -30;
  return Object.fromEntries(
    sized
      .filter(({ device }) => isNewDevice(device))
      .map(({ device, bytes }) => [device.device, Number((bytes * perByte).toPrecision(3))]),
  );
}
