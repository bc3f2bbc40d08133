/** The replicator's calls over a storage node's link to the controller. */
import type { Static, TSchema } from 'typebox';
import { Value } from 'typebox/value';
import { Failure } from '#common';
import { type RepairMachine, type RepairService, repairSchemas } from '#replicator';
import type { CallHandler } from '#wire';
import type { Membership } from '../membership.ts';
import type { NodeSessions } from './node-sessions.ts';

type Method = keyof RepairService;

/** On the controller. A cloud without members does not serve its own devices to the nodes. */
export function repairingNodes(
  { map, view }: Pick<Membership, 'map' | 'view'>,
  links: NodeSessions,
): RepairMachine[] {
  const served = new Set(map.nodes.flatMap(({ devices }) => devices));
  const cannotReach = view.devices.flatMap((one) => (one && !served.has(one.id) ? [one.id] : []));
  return map.nodes.flatMap(({ name, devices }) => {
    if (!links.hasConnected(name)) return [];
    const remote =
      <Reply extends TSchema>(method: Method, { reply }: { readonly reply: Reply }) =>
      async (request: unknown) =>
        parse(reply, await links.call(name, `repair-${method}`, request), method);
    const service: RepairService = {
      report: remote('report', repairSchemas.report),
      replicaDigests: remote('replicaDigests', repairSchemas.replicaDigests),
      fragmentDigests: remote('fragmentDigests', repairSchemas.fragmentDigests),
      run: remote('run', repairSchemas.run),
      cancel: remote('cancel', repairSchemas.cancel),
    };
    return [{ name, devices, service, cannotReach }];
  });
}

/** On a storage node. */
export function repairCalls(service: () => Promise<RepairService>): Record<string, CallHandler> {
  const { report, replicaDigests, fragmentDigests, run, cancel } = repairSchemas;
  return {
    'repair-report': async (args) =>
      (await service()).report(parse(report.request, args, 'report')),
    'repair-replicaDigests': async (args) =>
      (await service()).replicaDigests(parse(replicaDigests.request, args, 'replicaDigests')),
    'repair-fragmentDigests': async (args) =>
      (await service()).fragmentDigests(parse(fragmentDigests.request, args, 'fragmentDigests')),
    'repair-run': async (args) => (await service()).run(parse(run.request, args, 'run')),
    'repair-cancel': async (args) =>
      (await service()).cancel(parse(cancel.request, args, 'cancel')),
  };
}

function parse<Schema extends TSchema>(
  schema: Schema,
  value: unknown,
  method: Method,
): Static<Schema> {
  if (Value.Check(schema, value)) return value;
  const message = `The repair call ${method} is malformed. Check that all nodes run compatible releases`;
  throw new Failure('invalid', 'bad-request', message);
}
