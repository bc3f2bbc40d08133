/** The cluster map: the nodes and rings of one epoch (docs/formats/cluster-map.md). */
import { type Static, Type } from 'typebox';
import { Value } from 'typebox/value';
import { Failure } from '#common';
import {
  decodeRingFile,
  encodeRingFile,
  isGrown,
  JointRing,
  type Ring,
  type RingView,
} from '#ring';
import { type DataFolder, writePrivate } from './folder/data-folder.ts';
import { savePrivate } from './folder/save-private.ts';

const Name = Type.String({ pattern: '^[a-z0-9-]{1,63}$' });

const Node = Type.Object({
  /** The common name in the node's certificate. */
  name: Name,
  host: Type.String({ minLength: 1, maxLength: 255 }),
  port: Type.Integer({ minimum: 1, maximum: 65_535 }),
  /** The node's unix socket, if it may run on the controller's machine. */
  socket: Type.Optional(Type.String()),
  devices: Type.Array(Type.Integer({ minimum: 0, maximum: 65_534 })),
  /** A member's place, which its devices share. Absent in maps stored up to release 0.5.0. */
  region: Type.Optional(Type.Integer({ minimum: 0 })),
  zone: Type.Optional(Type.Integer({ minimum: 0 })),
  /** SHA-256 of the only accepted certificate. If absent, any of the cluster CA is accepted. */
  fingerprint: Type.Optional(Type.String()),
});
export type ClusterNode = Static<typeof Node>;

export const MapFile = Type.Object({
  /** 2 with `releaseMin`, fragment tables or a doubled ring, which release 0.6 must not use. */
  version: Type.Enum([1, 2]),
  clusterId: Type.String({ minLength: 8, maxLength: 64 }),
  epoch: Type.Integer({ minimum: 1 }),
  ring: Type.String(),
  next: Type.Optional(Type.String()),
  nodes: Type.Array(Node),
  lossEpoch: Type.Optional(Type.Integer({ minimum: 1 })),
  releaseMin: Type.Optional(Type.String({ maxLength: 63 })),
  replicasFollowDisks: Type.Optional(Type.Boolean()),
  /** Set on a cluster of members: the map's issuer, and every member's cluster port. */
  term: Type.Optional(Type.Integer({ minimum: 1 })),
  controller: Type.Optional(Name),
  members: Type.Optional(Type.Array(Type.Pick(Node, ['name', 'host', 'port']))),
});
export type MapFile = Static<typeof MapFile>;

type Issuer = Pick<MapFile, 'term' | 'controller' | 'members'>;

export interface ClusterMap extends Readonly<Issuer> {
  readonly clusterId: string;
  readonly epoch: number;
  readonly ring: Ring;
  /** The ring after the running wave. */
  readonly next?: Ring;
  /** Storage nodes and members. A cloud without members does not list its own machine. */
  readonly nodes: readonly ClusterNode[];
  /** The epoch in which the loss of rows was last accepted. */
  readonly lossEpoch?: number;
  /** No machine runs an older release, and none may, so the formats of this one can be written. */
  readonly releaseMin?: string;
  /** The operator has not chosen the number of replicas, so added disks raise it. */
  readonly replicasFollowDisks?: boolean;
}

/** For the next map. No earlier statement on who holds a blob then permits its deletion. */
export const withAcceptedLoss = (map: ClusterMap): ClusterMap => ({
  ...map,
  lossEpoch: map.epoch + 1,
});

type Epochs = Pick<ClusterMap, 'epoch' | 'lossEpoch'>;

/**
 * Release 0.5.0 stored a map without its `lossEpoch`, so a map of the same epoch can add that
 * field.
 */
export const supersedes = (map: Epochs, known: Epochs): boolean =>
  (map.epoch - known.epoch || (map.lossEpoch ?? 0) - (known.lossEpoch ?? 0)) > 0;

/** The placement that reads and writes use. */
export function viewOf({ ring, next }: ClusterMap): RingView {
  return next === undefined ? ring : new JointRing(ring, next);
}

export const hasGrown = ({ ring, next }: ClusterMap): boolean => isGrown(next ?? ring);

export function encodeMap(map: ClusterMap): MapFile {
  const { clusterId, epoch, nodes } = map;
  return {
    version: hasGrown(map) || map.releaseMin !== undefined ? 2 : 1,
    clusterId,
    epoch,
    nodes: [...nodes],
    ...issuerOf(map),
    ...(map.lossEpoch === undefined ? {} : { lossEpoch: map.lossEpoch }),
    ...(map.releaseMin === undefined ? {} : { releaseMin: map.releaseMin }),
    ...(map.replicasFollowDisks === true && { replicasFollowDisks: true }),
    ring: encodeRingFile(map.ring).toString('base64'),
    ...(map.next === undefined ? {} : { next: encodeRingFile(map.next).toString('base64') }),
  };
}

export function decodeMap(document: unknown, where: string): ClusterMap {
  if (!Value.Check(MapFile, document)) {
    const message = 'The cluster map is corrupt. Copy it from another node or restore a backup';
    throw new Failure('corrupt', 'map-damaged', message, { facts: { where } });
  }
  const { clusterId, epoch, nodes, next, lossEpoch, releaseMin } = document;
  const ringIn = (text: string) => decodeRingFile(Buffer.from(text, 'base64'));
  return {
    clusterId,
    epoch,
    nodes,
    ...issuerOf(document),
    ...(lossEpoch === undefined ? {} : { lossEpoch }),
    ...(releaseMin === undefined ? {} : { releaseMin }),
    ...(document.replicasFollowDisks === true && { replicasFollowDisks: true }),
    ring: ringIn(document.ring),
    ...(next === undefined ? {} : { next: ringIn(next) }),
  };
}

const issuerOf = ({ term, controller = '', members = [] }: Issuer): Issuer =>
  term === undefined ? {} : { term, controller, members };

const pathIn = (folder: DataFolder) => folder.path('ring', 'map.json');

export function loadMap(folder: DataFolder): ClusterMap | undefined {
  const path = pathIn(folder);
  if (!folder.files.existsSync(path)) return undefined;
  return decodeMap(JSON.parse(folder.files.readFileSync(path, 'utf8')), path);
}

/** Blocks, so it is for a process that serves no clients yet. */
export function saveMap(folder: DataFolder, map: ClusterMap): void {
  folder.files.mkdirSync(folder.path('ring'), { recursive: true });
  for (const [path, content] of filesOf(folder, map)) writePrivate(folder.files, path, content);
}

export async function saveNextMap(folder: DataFolder, map: ClusterMap): Promise<void> {
  for (const [path, content] of filesOf(folder, map))
    await savePrivate(folder.files, path, content);
}

function filesOf(folder: DataFolder, map: ClusterMap): (readonly [string, string | Buffer])[] {
  return [
    [pathIn(folder), `${JSON.stringify(encodeMap(map), null, 2)}\n`],
    // For inspection with Swift's tools.
    [folder.path('ring', 'storage.ring.gz'), encodeRingFile(map.next ?? map.ring)],
  ];
}

/** The controller's own devices, which no node of the map lists. */
export function ownDevices(map: ClusterMap): number[] {
  const elsewhere = new Set(map.nodes.flatMap(({ devices }) => devices));
  return viewOf(map).devices.flatMap((device) =>
    device === undefined || elsewhere.has(device.id) ? [] : [device.id],
  );
}
