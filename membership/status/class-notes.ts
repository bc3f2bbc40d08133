/** What `status` says when a cloud has SSDs and hard disks, and does not keep them apart. Pure. */
import { classOf, dispersedClasses, type Ring, withDetectedClasses } from '#ring';
import { advice } from '../advice/advice.ts';
import type { RingDeviceStatus } from './cloud-status.ts';

/** `lines` are by ring ID. */
export function classNotes(
  ring: Ring,
  lines: ReadonlyMap<number, Pick<RingDeviceStatus, 'class'>>,
): string[] {
  const detected = new Map([...lines].flatMap(([id, one]) => (one.class ? [[id, one.class]] : [])));
  const weighted = ring.devices.flatMap((one) => (one?.weight ? one : []));
  const devices = withDetectedClasses(weighted, { detected });
  if (ring.classes?.includes('ssd') === true) {
    const changed = weighted.filter(
      (one) => (detected.get(one.id) ?? classOf(one)) !== classOf(one),
    );
    const names = changed.map(({ device }) => device).join(', ');
    return names
      ? [`The class of ${names} has changed. To use that, ${advice('rebalance', {})}`]
      : [];
  }
  if (new Set(devices.flatMap((one) => classOf(one) ?? [])).size < 2) return [];
  const mixed = 'Volumes and small objects are on hard disks too';
  if (!dispersedClasses({ devices, width: Math.ceil(ring.replicaCount) }).includes('ssd'))
    return [`${mixed}, because the SSDs alone would not survive the same loss as all disks`];
  if (ring.classes?.includes('hdd') !== true)
    return [`${mixed}. To keep them on the SSDs, ${advice('rebalance', {})}`];
  return [
    `${mixed}, because the SSDs had no room. Move large objects with \`pileus bucket set BUCKET --disks auto\`, or add SSDs. Then ${advice('rebalance', {})}`,
  ];
}
