/** The built-in monitors, with Ceilometer's meter names and units. */

import type { Meter, Monitor, Sample } from '#cloud/metering';
import type { ExternalTrafficMeter } from '#cloud/network';
import type { Clock } from '#common';
import type { Compute, MeasuredServer } from '#compute-hooks';
import type { Identity } from '#core/identity';
import type { State } from '#core/state';
import { listUsage, type UsageKind, type UsageSpan } from '#core/usage';
import { accountOf } from '#proxy/authenticator';
import type { Traffic } from '#proxy/traffic';
import type { ObjectStore } from '../../interfaces/storage-calls.ts';
import { type ObjectTraffic, sumTraffic } from './traffic.ts';

export interface MonitorParts {
  readonly state: State;
  readonly identity: Pick<Identity, 'projectIds'>;
  /** Undefined while the service is not running, as is `outside`. */
  readonly compute: Pick<Compute, 'measured'> | undefined;
  readonly objects: { readonly accounts: Pick<ObjectStore['accounts'], 'listContainers'> };
  readonly traffic: Pick<ObjectTraffic, 'take'>;
  readonly outside: Pick<ExternalTrafficMeter, 'take'> | undefined;
  readonly clock: Clock;
  /** The polling interval for servers. */
  readonly seconds: number;
}

/** Slowly changing values are polled at this multiple of the interval. */
const slowFactor = 5;

export function cloudMonitors(parts: MonitorParts): Monitor[] {
  const slowly = { everySeconds: parts.seconds * slowFactor };
  const ofUsage = (kind: UsageKind, type: string, samples: (span: UsageSpan) => Sample) => ({
    name: type,
    ...slowly,
    tellsAll: [type],
    look: async function* () {
      for await (const span of openSpans(parts, kind)) yield samples(span);
    },
  });
  const { compute, outside } = parts;
  // An empty report would end all resources of a monitor's types, so the monitor is omitted.
  const ofOthers: Monitor[] = [];
  if (compute !== undefined)
    ofOthers.push({
      name: 'servers',
      everySeconds: parts.seconds,
      tellsAll: ['instance', 'instance_disk', 'instance_network_interface'],
      look: pollServers(compute, parts.clock),
    });
  if (outside !== undefined)
    ofOthers.push({
      name: 'network',
      ...slowly,
      tellsAll: ['network'],
      look: () => externalTraffic(parts, outside),
    });
  return [
    ...ofOthers,
    ofUsage('volume', 'volume', ({ facts, ...span }) => ({
      type: 'volume',
      id: span.resourceId,
      projectId: span.projectId,
      attributes: typeof facts.type === 'string' ? { volume_type: facts.type } : {},
      meters: [meter('volume.size', 'GB', facts.size_gib)],
    })),
    ofUsage('image', 'image', ({ facts, resourceId, projectId }) => ({
      type: 'image',
      id: resourceId,
      projectId,
      meters: [meter('image.size', 'B', facts.size_bytes)],
    })),
    { name: 'object store', ...slowly, tellsAll: ['swift_account'], look: () => stored(parts) },
  ];
}

const meter = (name: string, unit: string, value: unknown): Meter => ({
  name,
  unit,
  value: Number(value ?? 0),
});

const pageSpans = 1_000;

async function* openSpans(
  { state, clock }: MonitorParts,
  kind: UsageKind,
): AsyncIterable<UsageSpan> {
  const nowUs = clock.nowUs();
  const query = { kind, fromUs: nowUs, toUs: Number.MAX_SAFE_INTEGER, limit: pageSpans };
  for (let after: UsageSpan | undefined; ;) {
    const spans = await listUsage(state.db, {
      ...query,
      ...(after === undefined ? {} : { after }),
    });
    yield* spans;
    after = spans.at(-1);
    if (spans.length < pageSpans || after === undefined) return;
  }
}

/** Keeps each server's CPU time, to compute the utilization since the last poll. */
function pollServers(compute: Pick<Compute, 'measured'>, clock: Clock): Monitor['look'] {
  let before = new Map<string, { readonly cpuNs: number; readonly atUs: number }>();
  return async function* () {
    const seen: typeof before = new Map();
    for await (const server of compute.measured()) {
      const { id, load, flavor } = server;
      const last = before.get(id);
      const atUs = clock.nowUs();
      if (load !== undefined) seen.set(id, { cpuNs: load.cpuNs, atUs });
      const used = load === undefined || last === undefined ? undefined : load.cpuNs - last.cpuNs;
      // A restarted guest counts from zero.
      const percent =
        used === undefined || last === undefined || used < 0 || atUs <= last.atUs
          ? undefined
          : used / 10 / (atUs - last.atUs) / flavor.vcpus;
      yield instance(server, percent);
      yield* partsOf(server);
    }
    before = seen;
  };
}

function instance(server: MeasuredServer, cpuPercent: number | undefined): Sample {
  const { flavor, load, metadata } = server;
  const group = metadata['metering.server_group'];
  return {
    type: 'instance',
    id: server.id,
    projectId: server.projectId,
    userId: server.userId,
    attributes: {
      availability_zone: server.zone,
      created_at: server.createdUs,
      deleted_at: null,
      display_name: server.name,
      flavor_id: flavor.id,
      flavor_name: flavor.name,
      host: server.host,
      image_ref: server.imageId,
      launched_at: server.launchedUs,
      server_group: group ?? null,
    },
    meters: [
      meter('vcpus', 'vcpu', flavor.vcpus),
      meter('memory', 'MB', flavor.memoryMib),
      meter('disk.root.size', 'GB', flavor.diskGib),
      meter('disk.ephemeral.size', 'GB', flavor.ephemeralGib),
      // libvirt's codes: 1 is running, 4 is shut down.
      meter('power.state', 'state', server.isRunning ? 1 : 4),
      ...(load === undefined ? [] : [meter('cpu', 'ns', load.cpuNs)]),
      ...(cpuPercent === undefined ? [] : [meter('cpu_util', '%', cpuPercent)]),
      ...(load?.memoryResidentMib === undefined
        ? []
        : [meter('memory.resident', 'MB', load.memoryResidentMib)]),
    ],
  };
}

function* partsOf({ id, projectId, userId, load, ports }: MeasuredServer): Iterable<Sample> {
  for (const disk of load?.disks ?? [])
    yield {
      type: 'instance_disk',
      id: `${id}-${disk.device}`,
      projectId,
      userId,
      attributes: { instance_id: id, name: disk.device },
      meters: [
        meter('disk.device.read.bytes', 'B', disk.readBytes),
        meter('disk.device.read.requests', 'request', disk.readRequests),
        meter('disk.device.write.bytes', 'B', disk.writeBytes),
        meter('disk.device.write.requests', 'request', disk.writeRequests),
      ],
    };
  for (const { id: port, traffic } of ports)
    yield {
      type: 'instance_network_interface',
      id: port,
      projectId,
      userId,
      attributes: { instance_id: id, name: `tap${port.slice(0, 11)}` },
      meters: [
        meter('network.incoming.bytes', 'B', traffic.incomingBytes),
        meter('network.incoming.packets', 'packet', traffic.incomingPackets),
        meter('network.outgoing.bytes', 'B', traffic.outgoingBytes),
        meter('network.outgoing.packets', 'packet', traffic.outgoingPackets),
      ],
    };
}

/** Floating IPs and routers, with their external traffic. */
async function* externalTraffic(
  parts: MonitorParts,
  outside: Pick<ExternalTrafficMeter, 'take'>,
): AsyncIterable<Sample> {
  const crossed = new Map(outside.take());
  const meters = (id: string): Meter[] => {
    const sums = crossed.get(id);
    crossed.delete(id);
    if (sums === undefined) return [];
    return [
      meter('network.external.incoming.bytes', 'B', sums.incomingBytes),
      meter('network.external.outgoing.bytes', 'B', sums.outgoingBytes),
    ];
  };
  for await (const { resourceId: id, projectId } of openSpans(parts, 'floating-ip'))
    yield {
      type: 'network',
      id,
      projectId,
      meters: [meter('ip.floating', 'ip', 1), ...meters(id)],
    };
  for (const { id, by, projectId } of [...crossed.values()])
    if (by === 'router') yield { type: 'network', id, projectId, meters: meters(id) };
}

const pageContainers = 1_000;

/** Each project's account, and each of its containers. */
async function* stored({ identity, objects, traffic }: MonitorParts): AsyncIterable<Sample> {
  const counted = traffic.take();
  for (const projectId of await identity.projectIds()) {
    const total = { containers: 0, objects: 0, bytes: 0 };
    const containers = counted.get(accountOf(projectId));
    for (let marker: string | undefined = ''; marker !== undefined;) {
      const request = { marker, limit: pageContainers, usage: true };
      const { entries, more } = await objects.accounts.listContainers(
        accountOf(projectId),
        request,
      );
      marker = undefined;
      for (const entry of entries) {
        if (entry.name === undefined) continue;
        if (more) marker = entry.name;
        total.containers += 1;
        total.objects += entry.objects;
        total.bytes += entry.bytes;
        yield {
          // IDs appear in URL paths, so the separator is not a slash.
          type: 'swift_account',
          id: `${projectId}_${entry.name}`,
          projectId,
          meters: [
            meter('storage.containers.objects', 'object', entry.objects),
            meter('storage.containers.objects.size', 'B', entry.bytes),
            ...trafficMeters('storage.containers', containers?.get(entry.name)),
          ],
        };
      }
    }
    if (total.containers > 0)
      yield {
        type: 'swift_account',
        id: projectId,
        projectId,
        meters: [
          meter('storage.objects', 'object', total.objects),
          meter('storage.objects.size', 'B', total.bytes),
          meter('storage.objects.containers', 'container', total.containers),
          ...trafficMeters('storage', containers && sumTraffic(containers.values())),
        ],
      };
  }
}

/** No traffic produces no measures. */
const trafficMeters = (prefix: string, traffic: Traffic | undefined): Meter[] =>
  traffic === undefined
    ? []
    : [
        meter(`${prefix}.api.request`, 'request', traffic.requests),
        meter(`${prefix}.objects.incoming.bytes`, 'B', traffic.incomingBytes),
        meter(`${prefix}.objects.outgoing.bytes`, 'B', traffic.outgoingBytes),
      ];
