/** The network function of a tap service, which runs on each host with one of its ports. */
import { hash } from 'node:crypto';
import { endUsage } from '#core/usage';
import type { Db, NetworkCore, Tx } from '../core.ts';
import type { View } from '../model/resource.ts';
import type { Signature, TapFlow, TapService } from './documents.ts';

export const relayKind = 'tap-relay';

const keyOf = ({ id, detector }: TapService) => ({ kind: detector ?? relayKind, ownerId: id });

export const flowsOf = (core: NetworkCore, db: Db, tap_service_id: string): Promise<TapFlow[]> =>
  core.list(db, 'tap_flow', { by: { tap_service_id } });

/** Above the built-in IDs, and independent of the position in the list. */
export const signatureIdOf = ({ name }: Signature): number =>
  1_000_000 + Number.parseInt(hash('sha256', name).slice(0, 7), 16);

export async function ensureMirroring(core: NetworkCore, tx: Tx, serviceId: string): Promise<void> {
  const service = await core.get(tx, 'tap_service', serviceId);
  const flows = await flowsOf(core, tx, serviceId);
  if (flows.length === 0) return await core.functions.remove(tx, keyOf(service));
  const { port_id: destination, default_signatures: hasDefaults } = service;
  const sources = flows.map(({ source_port, direction }) => ({ portId: source_port, direction }));
  const signatures = service.signatures.map((one) => ({
    id: signatureIdOf(one),
    protocol: one.protocol,
    port: one.port,
    severity: one.severity,
    contentHex: Buffer.from(one.content).toString('hex'),
  }));
  await core.functions.put(tx, {
    ...keyOf(service),
    projectId: service.project_id,
    ports: [],
    placement: {
      besidePorts: [...sources.map(({ portId }) => portId), destination].filter(
        (id) => id !== null,
      ),
    },
    ...(destination === null
      ? { spec: { sources, signatures, hasDefaults } }
      : { spec: { sources, destination }, backplaneTo: destination }),
  });
}

const statuses = { active: 'ACTIVE', pending: 'PENDING_UPDATE', error: 'ERROR' } as const;

export async function statusOf(
  core: NetworkCore,
  db: Db,
  service: TapService,
  flow?: TapFlow,
): Promise<View> {
  const ids = [service.port_id ?? [], flow?.source_port ?? []].flat();
  const unbound = (await core.list(db, 'port', { ids })).find(
    (port) => port['binding:host_id'] === '',
  );
  if (unbound !== undefined)
    return { status: 'DOWN', status_reason: `Port ${unbound.id} is not attached to a server.` };
  const stored = (await core.functions.find(keyOf(service).kind, [service.id], db)).get(service.id);
  if (stored === undefined) return { status: 'ACTIVE', status_reason: null };
  const { phase, reason = null, instances } = core.functions.status(stored);
  const ports = await core.list(db, 'port', {
    ids: 'besidePorts' in stored.placement ? stored.placement.besidePorts : [],
  });
  const hosts = ['', ...instances.map(({ host }) => host)];
  const isPlaced = ports.every((port) => hosts.includes(port['binding:host_id']));
  return {
    status: statuses[phase === 'active' && !isPlaced ? 'pending' : phase],
    status_reason: reason,
  };
}

export async function removeFlow(core: NetworkCore, tx: Tx, flow: TapFlow): Promise<void> {
  await endUsage(tx, { kind: 'tap', id: flow.id }, core.nowUs());
  await core.remove(tx, flow);
  await ensureMirroring(core, tx, flow.tap_service_id);
}

export async function removeService(core: NetworkCore, tx: Tx, service: TapService): Promise<void> {
  for (const flow of await flowsOf(core, tx, service.id)) await removeFlow(core, tx, flow);
  for (const alert of await core.list(tx, 'tap_alert', { by: { tap_service_id: service.id } }))
    await core.remove(tx, alert);
  await endUsage(tx, { kind: 'tap', id: service.id }, core.nowUs());
  await core.remove(tx, service);
}

export async function removeTapsOf(core: NetworkCore, tx: Tx, portId: string): Promise<void> {
  for (const flow of await core.list(tx, 'tap_flow', { by: { source_port: portId } }))
    await removeFlow(core, tx, flow);
  for (const service of await core.list(tx, 'tap_service', { by: { port_id: portId } }))
    await removeService(core, tx, service);
}
