/** Tap services, which receive mirrored traffic, and tap flows, which select it. */
import { setUsage } from '#core/usage';
import type { NetworkCore, Tx } from '../core.ts';
import { fail, invalid, notImplemented } from '../failures.ts';
import { directions, severities, signatureProtocols } from '../host/functions/taps/shapes.ts';
import { createOnly, mutable, readOnly, required, standardFields } from '../model/attributes.ts';
import { insertCounted } from '../model/counted.ts';
import type { Document } from '../model/document.ts';
import { notFound } from '../model/not-found.ts';
import {
  flag,
  integerIn,
  listOf,
  name,
  notEmpty,
  oneOf,
  orNull,
  record,
  text,
  uuid,
} from '../model/readers.ts';
import type { Resource } from '../model/resource.ts';
import { plainView } from '../model/views.ts';
import { detectors, type TapService, tapResource } from './documents.ts';
import {
  ensureMirroring,
  removeFlow,
  removeService,
  signatureIdOf,
  statusOf,
} from './mirroring.ts';

const signaturesMax = 50;
const contentBytesMax = 255;

const signature = record({
  name: { read: notEmpty(255), required: true },
  protocol: { read: oneOf(signatureProtocols), default: 'tcp' },
  port: { read: orNull(integerIn(1, 65_535)), default: null },
  content: { read: text(contentBytesMax), default: '' },
  severity: { read: oneOf(severities), default: 'medium' },
});

const { tags: _, ...untagged } = standardFields(name);
const common = { ...untagged, status: readOnly(), status_reason: readOnly() };

const serviceAttributes = {
  ...common,
  port_id: createOnly(orNull(uuid), null),
  detector: createOnly(orNull(oneOf(detectors)), null),
  default_signatures: mutable(flag, true),
  signatures: mutable(listOf(signature, signaturesMax), [], { filter: false, sort: false }),
};

const flowAttributes = {
  ...common,
  tap_service_id: required(uuid),
  source_port: required(uuid),
  direction: required(oneOf(directions)),
  vlan_filter: createOnly(orNull(name), null),
};

export function tapServices(core: NetworkCore): Resource<'tap_service'> {
  return {
    ...tapResource('tap_service'),
    attributes: serviceAttributes,
    views: (db, services) =>
      Promise.all(
        services.map(async (one) => ({
          ...plainView(serviceAttributes, one),
          ...(await statusOf(core, db, one)),
        })),
      ),
    create: async (tx, values) => {
      const service = await insertCounted(core, tx, 'tap_service', values);
      checkService(service);
      if (service.port_id !== null) await checkPort(core, tx, service, service.port_id);
      await beginUsage(tx, service, service.detector === null ? 'service' : 'detector');
      return service;
    },
    update: async (tx, before, values) => {
      const service = await core.update(tx, 'tap_service', before, values);
      checkService(service);
      await ensureMirroring(core, tx, service.id);
      return service;
    },
    remove: (tx, service) => removeService(core, tx, service),
  };
}

export function tapFlows(core: NetworkCore): Resource<'tap_flow'> {
  return {
    ...tapResource('tap_flow'),
    attributes: flowAttributes,
    views: (db, flows) =>
      Promise.all(
        flows.map(async (flow) => {
          const service = await core.find(db, 'tap_service', flow.tap_service_id);
          return {
            ...plainView(flowAttributes, flow),
            ...(service && (await statusOf(core, db, service, flow))),
          };
        }),
      ),
    create: async (tx, values) => {
      if (values.vlan_filter) throw notImplemented('The vlan_filter of a tap flow');
      const flow = await insertCounted(core, tx, 'tap_flow', values);
      const service = await core.get(tx, 'tap_service', flow.tap_service_id);
      if (service.project_id !== flow.project_id) throw notFound('tap_service', service.id);
      await checkPort(core, tx, flow, flow.source_port);
      await beginUsage(tx, flow, 'flow');
      await ensureMirroring(core, tx, service.id);
      return flow;
    },
    update: (tx, before, values) => core.update(tx, 'tap_flow', before, values),
    remove: (tx, flow) => removeFlow(core, tx, flow),
  };
}

const beginUsage = (tx: Tx, { id, project_id, createdAtUs }: Document, type: string) =>
  setUsage(tx, { kind: 'tap', id, projectId: project_id }, { type }, createdAtUs);

function checkService({ port_id, detector, signatures, default_signatures }: TapService): void {
  if ((port_id === null) === (detector === null))
    throw invalid('A tap service takes either a port_id or a detector.');
  if (detector === null && (signatures.length > 0 || !default_signatures))
    throw invalid('Only a tap service with a detector has signatures.');
  if (signatures.length === 0 && !default_signatures)
    throw invalid('A detector without the default signatures needs one of its own.');
  if (new Set(signatures.map(signatureIdOf)).size < signatures.length)
    throw invalid('Give each signature a different name.');
  for (const { name, protocol, port, content } of signatures) {
    if (protocol === 'icmp' && port !== null)
      throw invalid(`The ICMP signature '${name}' cannot have a port.`);
    if (Buffer.byteLength(content) > contentBytesMax)
      throw invalid(`The content of signature '${name}' exceeds ${contentBytesMax} bytes.`);
  }
}

/** Traffic never leaves its project, even for an administrator. `user` is already stored. */
async function checkPort(core: NetworkCore, tx: Tx, user: Document, id: string): Promise<void> {
  const port = await core.get(tx, 'port', id);
  if (port.project_id !== user.project_id) throw notFound('port', id);
  if (/^(network:|trunk:|Octavia$)/.test(port.device_owner))
    throw invalid(`Port ${id} belongs to ${port.device_owner}. Use the port of a server.`);
  const [service] = await core.list(tx, 'tap_service', { by: { port_id: id } });
  const [flow] = await core.list(tx, 'tap_flow', { by: { source_port: id } });
  if (service !== undefined && flow !== undefined)
    throw fail(
      'conflict',
      `Port ${id} cannot be both a source and a destination of mirrored traffic. Use another port.`,
    );
}
