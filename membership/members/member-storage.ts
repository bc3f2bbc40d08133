/**
 * A member's devices, served to the others, and its part in a new map. A member is both an API node
 * and a storage node, so it takes a map in two steps: it adopts the map when the map is in the
 * record, and refuses clients of older maps once the controller has seen all members adopt the new
 * map.
 */
import { unlessLate } from '#common';
import type { DeviceService, RingEpochs } from '#wire';
import { decodeMap, encodeMap, supersedes } from '../cluster-map.ts';
import type { DataFolder } from '../folder/data-folder.ts';
import { deviceName } from '../folder/device-name.ts';
import { deviceSizes } from '../folder/mounts.ts';
import type { MapPublisher } from '../membership.ts';
import { addressOf } from '../ports.ts';
import type { MemberDevice } from '../record/cluster-record.ts';
import { notTheController } from '../record/replicated-record.ts';
import type { MemberCore } from './member-core.ts';

interface MapCalls {
  /** Both methods return the epoch in force. */
  adopt(): Promise<number>;
  fence(epoch: number): Promise<number>;
}

/** Starts the devices' listener. The result ends the requests of clients with too old a map. */
export type ServeDevices = (served: {
  readonly devices: ReadonlyMap<number, DeviceService>;
  readonly address: { readonly host: string; readonly port: number };
  readonly ringEpochs: RingEpochs;
}) => Promise<() => Promise<unknown>>;

/** Adopting a map waits for the requests that use the previous map. */
const adoptMsMax = 60_000;

export async function openMemberStorage(
  core: MemberCore,
  nodes: MapPublisher,
  serve: ServeDevices,
): Promise<void> {
  const { membership, mesh, record, clock, log } = core;
  const epochs = { current: membership.map.epoch, least: membership.map.epoch };
  const address = addressOf(mesh.self, 'storage');
  const endStale = await serve({ devices: membership.local, address, ringEpochs: epochs });
  const adopt = async () => {
    const { map } = record.value;
    if (supersedes(map, membership.map)) await membership.adopt(decodeMap(map, 'ring/record'));
    epochs.current = membership.map.epoch;
    await endStale();
    return epochs.current;
  };
  const fence = async (epoch: number) => {
    // The fence never passes this member's own map, since the member is a client of its devices
    // too.
    const least = Math.min(epoch, membership.map.epoch);
    epochs.least = Math.max(epochs.least, least);
    epochs.current = membership.map.epoch;
    await endStale();
    return epochs.least;
  };
  mesh.offer<MapCalls>('map', { adopt, fence });
  core.changes.add(() => {
    adopt().catch((err: unknown) => log.error({ err }, 'cannot adopt the cluster map'));
  });
  const relocate = () => {
    const located = core.disks.locate(record.value.members);
    const nodeOf = (id: number) => membership.map.nodes.find(({ devices }) => devices.includes(id));
    const movedTo = (name: string) =>
      (located.find((one) => one.name === name)?.devices ?? []).flatMap(({ id }) =>
        (nodeOf(id)?.name ?? name) === name ? [] : id,
      );
    return membership.relocate(
      mesh.list().map(({ name, ...one }) => ({
        name,
        ...addressOf(one, 'storage'),
        devices: movedTo(name),
      })),
    );
  };
  const follow = () => {
    relocate().catch((err: unknown) => log.error({ err }, 'cannot follow a member or a disk'));
  };
  mesh.follow(follow);
  core.changes.add(follow);
  core.disks.changes.add(follow);
  await relocate();
  membership.shareWith(mesh.self.name, {
    isLeading: () => record.isLeading,
    commit: (map) =>
      core.commit((known) => {
        if (map.epoch <= known.map.epoch) throw notTheController();
        return { ...known, map: encodeMap(map) };
      }),
  });
  const members: MapPublisher = {
    publish: async ({ epoch }) => {
      await mesh.gather('map', (peer: MapCalls) => unlessLate(clock, adoptMsMax, peer.adopt()));
      const [fenced] = await Promise.all([
        mesh.gather('map', (peer: MapCalls) => peer.fence(epoch)),
        fence(epoch),
      ]);
      const names = [...fenced].flatMap(([name, least]) => (least >= epoch ? name : []));
      return new Set([mesh.self.name, ...names]);
    },
  };
  membership.publishTo([members, nodes]);
  await adopt();
}

export async function measureDevices(
  folder: DataFolder,
  ids: readonly number[],
): Promise<MemberDevice[]> {
  const paths = ids.map((id) => folder.path('devices', deviceName(id)));
  const sizes = await deviceSizes(folder.files, paths);
  return ids.map((id, at) => ({ id, sizeBytes: sizes[at] ?? 0 }));
}
