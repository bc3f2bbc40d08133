/** The cluster map: nodes and rings by epoch, issued by the controller (docs/formats/cluster-map.md). */
import * as fs from 'node:fs';
import { type Static, Type } from 'typebox';
import { Value } from 'typebox/value';
import { Failure } from '#common';
import { decodeRingFile, encodeRingFile, JointRing, type Ring, type RingView } from '#ring';
import { type DataFolder, writePrivate } from './folder/data-folder.ts';
import { savePrivate } from './folder/save-private.ts';

const Name = Type.String({ pattern: '^[a-z0-9-]{1,63}$' });

const Node = Type.Object({
  /** As in its certificate. */
  name: Name,
  host: Type.String({ minLength: 1, maxLength: 255 }),
  port: Type.Integer({ minimum: 1, maximum: 65_535 }),
  /** Its unix socket, where it may run on the controller's machine. */
  socket: Type.Optional(Type.String()),
  devices: Type.Array(Type.Integer({ minimum: 0, maximum: 65_534 })),
  /** SHA-256 of the one certificate that counts; any of the cluster's CA when left out. */
  fingerprint: Type.Optional(Type.String()),
});
export type ClusterNode = Static<typeof Node>;

export const MapFile = Type.Object({
  version: Type.Literal(1),
  clusterId: Type.String({ minLength: 8, maxLength: 64 }),
  epoch: Type.Integer({ minimum: 1 }),
  ring: Type.String(),
  next: Type.Optional(Type.String()),
  nodes: Type.Array(Node),
  /** On a cluster of members: the controller that issued the map, and every member's cluster port. */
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
  /** While replicas move: the ring after that. */
  readonly next?: Ring;
  /** Storage nodes and members. A cloud without members does not list its own machine. */
  readonly nodes: readonly ClusterNode[];
}

/** What reads and writes go by. */
export function viewOf({ ring, next }: ClusterMap): RingView {
  return next === undefined ? ring : new JointRing(ring, next);
}

export function encodeMap(map: ClusterMap): MapFile {
  const { clusterId, epoch, nodes } = map;
  return {
    version: 1,
    clusterId,
    epoch,
    nodes: [...nodes],
    ...issuerOf(map),
    ring: encodeRingFile(map.ring).toString('base64'),
    ...(map.next === undefined ? {} : { next: encodeRingFile(map.next).toString('base64') }),
  };
}

export function decodeMap(document: unknown, where: string): ClusterMap {
  if (!Value.Check(MapFile, document)) {
    const message = 'The cluster map is corrupt. Copy it from another node or restore a backup';
    throw new Failure('corrupt', 'map-damaged', message, { facts: { where } });
  }
  const { clusterId, epoch, nodes, next } = document;
  const ringIn = (text: string) => decodeRingFile(Buffer.from(text, 'base64'));
  return {
    clusterId,
    epoch,
    nodes,
    ...issuerOf(document),
    ring: ringIn(document.ring),
    ...(next === undefined ? {} : { next: ringIn(next) }),
  };
}

const issuerOf = ({ term, controller = '', members = [] }: Issuer): Issuer =>
  term === undefined ? {} : { term, controller, members };

const pathIn = (folder: DataFolder) => folder.path('ring', 'map.json');

export function loadMap(folder: DataFolder): ClusterMap | undefined {
  const path = pathIn(folder);
  if (!fs.existsSync(path)) return undefined;
  return decodeMap(JSON.parse(fs.readFileSync(path, 'utf8')), path);
}

/** Blocks, so it is for a process that serves no clients yet. */
export function saveMap(folder: DataFolder, map: ClusterMap): void {
  fs.mkdirSync(folder.path('ring'), { recursive: true });
  for (const [path, content] of filesOf(folder, map)) writePrivate(path, content);
}

export async function saveNextMap(folder: DataFolder, map: ClusterMap): Promise<void> {
  for (const [path, content] of filesOf(folder, map)) await savePrivate(path, content);
}

function filesOf(folder: DataFolder, map: ClusterMap): (readonly [string, string | Buffer])[] {
  return [
    [pathIn(folder), `${JSON.stringify(encodeMap(map), null, 2)}\n`],
    // For those who look at rings with Swift's tools.
    [folder.path('ring', 'storage.ring.gz'), encodeRingFile(map.next ?? map.ring)],
  ];
}

/** Devices that no node but the controller has. */
export function ownDevices(map: ClusterMap): number[] {
  const elsewhere = new Set(map.nodes.flatMap(({ devices }) => devices));
  return viewOf(map).devices.flatMap((device) =>
    device === undefined || elsewhere.has(device.id) ? [] : [device.id],
  );
}
