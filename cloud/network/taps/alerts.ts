/** Detector alerts. Each is journaled, and the newest of each tap service can be listed. */
import { Check } from 'typebox/value';
import type { NetworkTables } from '#core/schemas/network/migrations';
import { tablesOf } from '#core/state';
import { canonicalIp } from '../addresses/ip.ts';
import type { NetworkCore, Tx } from '../core.ts';
import type { FunctionHooks } from '../functions/interface.ts';
import { Detection } from '../host/functions/taps/shapes.ts';
import { readOnly } from '../model/attributes.ts';
import type { Port } from '../model/documents.ts';
import type { Resource } from '../model/resource.ts';
import { plainView } from '../model/views.ts';
import { type TapService, tapResource } from './documents.ts';
import { flowsOf, signatureIdOf } from './mirroring.ts';

const storedMax = 200;

const attributes = Object.fromEntries(
  `id project_id tenant_id tap_service_id server_id port_id detected_at signature signature_id severity
  protocol source_ip source_port destination_ip destination_port suppressed`
    .split(/\s+/)
    .map((name) => [name, readOnly()]),
);

export const tapAlerts: Resource<'tap_alert'> = {
  ...tapResource('tap_alert'),
  attributes,
  views: async (_db, alerts) => alerts.map((one) => plainView(attributes, one)),
};

export const detectorHooks = (core: NetworkCore): FunctionHooks => ({
  events: async ({ ownerId }, events, host) => {
    const detections = events.filter((event) => Check(Detection, event));
    if (detections.length < events.length)
      core.log.warn({ host, tapService: ownerId }, 'dropped malformed alerts of a detector');
    // Not `core.change`, which would wake the reconciler.
    await core.state.transaction(async (untyped) => {
      const tx = tablesOf<NetworkTables>(untyped);
      const service = await core.find(tx, 'tap_service', ownerId);
      if (service !== undefined) await record(core, tx, service, detections);
    });
  },
});

async function record(
  core: NetworkCore,
  tx: Tx,
  service: TapService,
  detections: readonly Detection[],
): Promise<void> {
  const { id: tap_service_id, project_id } = service;
  const ids = (await flowsOf(core, tx, tap_service_id)).map((flow) => flow.source_port);
  const ports = await core.list(tx, 'port', { ids });
  const stored = await core.list(tx, 'tap_alert', { by: { tap_service_id } });
  // Anything older may have been recorded and pruned.
  const [horizon = ''] =
    stored.length < storedMax ? [] : stored.map((one) => one.detected_at).sort();
  for (const detection of detections) {
    const { key, ...payload } = alertOf(service, ports, detection);
    if (payload.detected_at <= horizon || stored.some((one) => one.key === key)) continue;
    stored.push(
      await core.insert(tx, 'tap_alert', { ...payload, key, project_id, id: core.newId() }),
    );
    const { server_id } = payload;
    await core.emit(tx, {
      type: 'network.intrusion.alert',
      resource:
        server_id === null
          ? { type: 'tap_service', id: tap_service_id }
          : { type: 'server', id: server_id },
      projectId: project_id,
      payload,
    });
  }
  for (const old of stored.slice(0, -storedMax)) await core.remove(tx, old);
}

function alertOf(service: TapService, ports: readonly Port[], { macs, atMs, ...found }: Detection) {
  const [source_ip = '', destination_ip = ''] = [found.source_ip, found.destination_ip].map(
    canonicalIp,
  );
  const has = (port: Port, address: string): boolean =>
    port.fixed_ips.some((one) => one.ip_address === address);
  // Networks may overlap, so the MAC decides between ports with one address.
  const seen = ports.filter((one) => macs.includes(one.mac_address));
  const holder = (address: string) => [...seen, ...ports].find((one) => has(one, address));
  const port = holder(destination_ip) ?? holder(source_ip) ?? seen[0];
  const own = service.signatures.find((one) => signatureIdOf(one) === found.signature_id);
  return {
    ...found,
    source_ip,
    destination_ip,
    signature: own?.name ?? found.signature,
    detected_at: new Date(atMs).toISOString(),
    tap_service_id: service.id,
    port_id: port?.id ?? null,
    server_id: port?.device_id || null,
  };
}
