/** Allocates network segments: network type, physical network and segmentation ID. */
import type { NetworkCore, Tx } from '../core.ts';
import { badRequest, fail, invalid } from '../failures.ts';
import type { Network } from '../model/documents.ts';
import { claim, claimed, unclaim } from '../model/store.ts';

export type Segment = Pick<Network, Extract<keyof Network, `provider:${string}`>>;

const tunnels = ['geneve', 'vxlan', 'gre'];

/** Encapsulation overhead in bytes, as Neutron counts it over IPv4. */
const overheadOf: Readonly<Record<string, number>> = { geneve: 58, vxlan: 50, gre: 42 };

export const mtuOf = (type: string, mtu: number): number => mtu - (overheadOf[type] ?? 0);

interface SegmentSpec {
  readonly type: string | undefined;
  readonly physical: string | undefined;
  readonly id: number | undefined;
}

export async function allocateSegment(
  core: NetworkCore,
  tx: Tx,
  networkId: string,
  spec: SegmentSpec,
): Promise<Segment> {
  const type = spec.type ?? core.settings.tenantNetworkType;
  if (spec.type === undefined && (spec.physical !== undefined || spec.id !== undefined))
    throw invalid('network_type required.');
  if (type === 'flat') return await takeFlat(tx, networkId, spec);
  if (type === 'vlan') return await takeVlan(core, tx, networkId, spec);
  if (tunnels.includes(type)) return await takeTunnel(core, tx, networkId, type, spec);
  throw invalid(`network_type value '${type.slice(0, 32)}' not supported.`);
}

/** Only the segmentation ID can change, and only while nothing is connected to the network. */
export async function changeSegment(
  core: NetworkCore,
  tx: Tx,
  network: Network,
  spec: Partial<Segment>,
): Promise<Segment> {
  const {
    'provider:network_type': type,
    'provider:physical_network': physical,
    'provider:segmentation_id': id,
  } = network;
  const now = segment(type, physical, id);
  for (const name of ['provider:network_type', 'provider:physical_network'] as const)
    if ((spec[name] ?? now[name]) !== now[name])
      throw invalid(`${name} of a network cannot be changed.`);
  const next = spec['provider:segmentation_id'] ?? id;
  if (next === id || next === null) return now;
  const ports = await core.list(tx, 'port', { by: { network_id: network.id } });
  if (ports.some((port) => port['binding:host_id'] !== ''))
    throw invalid(
      'provider:segmentation_id cannot be changed while ports of the network are in use.',
    );
  const candidate = { type, physical: physical ?? undefined, id: next };
  const taken = await allocateSegment(core, tx, network.id, candidate);
  const scope = type === 'vlan' ? `segment vlan ${physical}` : `segment ${type}`;
  await unclaim(tx, scope, String(id), network.id);
  return taken;
}

async function takeFlat(
  tx: Tx,
  networkId: string,
  { physical, id }: SegmentSpec,
): Promise<Segment> {
  if (physical === undefined) throw invalid('physical_network required for flat provider network.');
  if (id !== undefined) throw invalid('segmentation_id prohibited for flat provider network.');
  if (!(await claim(tx, 'segment flat', physical, networkId)))
    throw fail(
      'flat-network-in-use',
      `Unable to create the flat network. Physical network ${physical} is in use.`,
    );
  return segment('flat', physical, null);
}

const segment = (type: string, physical: string | null, id: number | null): Segment => ({
  'provider:network_type': type,
  'provider:physical_network': physical,
  'provider:segmentation_id': id,
});

async function takeVlan(
  core: NetworkCore,
  tx: Tx,
  networkId: string,
  spec: SegmentSpec,
): Promise<Segment> {
  const ranges = core.settings.vlanRanges;
  if (spec.id !== undefined) {
    if (spec.physical === undefined)
      throw invalid('segmentation_id requires physical_network for VLAN provider network.');
    if (spec.id < 1 || spec.id > 4_094)
      throw invalid('segmentation_id out of range (1 through 4094).');
    if (!(await claim(tx, `segment vlan ${spec.physical}`, String(spec.id), networkId)))
      throw fail(
        'vlan-id-in-use',
        `Unable to create the network. The VLAN ${spec.id} on physical network ${spec.physical} is in use.`,
      );
    return segment('vlan', spec.physical, spec.id);
  }
  for (const { physical, first, last } of ranges) {
    if (spec.physical !== undefined && physical !== spec.physical) continue;
    const id = await takeFree(tx, `segment vlan ${physical}`, networkId, first, last);
    if (id !== undefined) return segment('vlan', physical, id);
  }
  throw noneLeft();
}

const noneLeft = () =>
  fail(
    'no-network-available',
    'Unable to create the network. No tenant network is available for allocation.',
  );

async function takeTunnel(
  core: NetworkCore,
  tx: Tx,
  networkId: string,
  type: string,
  { physical, id }: SegmentSpec,
): Promise<Segment> {
  if (physical !== undefined)
    throw invalid(`provider:physical_network specified for ${type} network.`);
  const scope = `segment ${type}`;
  if (id !== undefined) {
    if (id < 1 || id > 16_777_215)
      throw badRequest(`Invalid input for operation: segmentation_id out of range.`);
    if (!(await claim(tx, scope, String(id), networkId)))
      throw fail(
        'tunnel-id-in-use',
        `Unable to create the network. The tunnel ID ${id} is in use.`,
      );
    return segment(type, null, id);
  }
  const free = await takeFree(tx, scope, networkId, 1, core.settings.tunnelIdsMax);
  if (free === undefined) throw noneLeft();
  return segment(type, null, free);
}

async function takeFree(
  tx: Tx,
  scope: string,
  networkId: string,
  first: number,
  last: number,
): Promise<number | undefined> {
  const step = 64;
  for (let at = first; at <= last; at += step) {
    const ids = Array.from({ length: Math.min(step, last - at + 1) }, (_, index) => at + index);
    const taken = await claimed(tx, scope, ids.map(String));
    for (const id of ids)
      if (!taken.has(String(id)) && (await claim(tx, scope, String(id), networkId))) return id;
  }
  return undefined;
}
