/** A node's provision state, power, maintenance mode and boot device. */
import Type, { type Static } from 'typebox';
import { invalid } from '#core/api';
import type { BareMetalCore } from '../core.ts';
import { bareMetalFailure } from '../failures.ts';
import { Flag, fieldsOf, isTrue, noExtraFields } from '../node-fields.ts';
import { Bmc, bootTargets } from '../redfish.ts';
import {
  beginTransition,
  requireUnlocked,
  transitions,
  validate,
  verbs,
  wrongState,
} from '../transitions.ts';
import { beginPowerChange, PowerTarget, softTimeoutSMax } from '../workflows/power.ts';
import { requireNoServer, statesOf } from './nodes.ts';
import { changeNode, nodeOf, type Request, type Routes, requesterOf, route } from './requests.ts';

const CleanStep = Type.Object(
  {
    interface: Type.Enum(['deploy']),
    step: Type.Enum(['erase_devices', 'erase_devices_metadata']),
  },
  noExtraFields,
);

const Provision = Type.Object({
  target: Type.Enum([...verbs, 'abort', 'adopt', 'rescue', 'unrescue']),
  clean_steps: Type.Optional(Type.Array(CleanStep, { minItems: 1, maxItems: 2 })),
});

const softTimeoutS = 600;
const accepted = { status: 202 };

export const stateRoutes = (core: BareMetalCore): Routes => [
  route.get('/v1/nodes/:node/states', {
    policy: 'baremetal:node:get_states',
    handle: async (request) => ({ body: statesOf(await nodeOf(core.db, request)) }),
  }),
  route.put('/v1/nodes/:node/states/provision', {
    policy: 'baremetal:node:set_provision_state',
    body: Provision,
    handle: async (request) => {
      await provision(core, request, request.body);
      return accepted;
    },
  }),
  route.put('/v1/nodes/:node/states/power', {
    policy: 'baremetal:node:set_power_state',
    body: Type.Object(
      {
        target: PowerTarget,
        timeout: Type.Optional(Type.Integer({ minimum: 1, maximum: softTimeoutSMax })),
      },
      noExtraFields,
    ),
    handle: async (request) => {
      const { target, timeout } = request.body;
      const isSoft = target.startsWith('soft');
      if (!isSoft && timeout !== undefined)
        throw invalid('Only soft power changes take a timeout. Remove it.');
      const graceMs = isSoft ? (timeout ?? softTimeoutS) * 1_000 : 0;
      await changeNode(core, request, (transaction, { uuid }) =>
        beginPowerChange(
          core,
          transaction,
          { nodeId: uuid, target, graceMs },
          requesterOf(request),
        ),
      );
      return accepted;
    },
  }),
  route.put('/v1/nodes/:node/maintenance', {
    policy: 'baremetal:node:set_maintenance',
    body: Type.Object(
      { reason: Type.Optional(Type.Union([Type.String({ maxLength: 4096 }), Type.Null()])) },
      noExtraFields,
    ),
    handle: (request) =>
      setMaintenance(core, request, {
        maintenance: 1,
        maintenance_reason: request.body.reason ?? null,
      }),
  }),
  route.delete('/v1/nodes/:node/maintenance', {
    policy: 'baremetal:node:clear_maintenance',
    handle: (request) =>
      setMaintenance(core, request, { maintenance: 0, maintenance_reason: null }),
  }),
  route.get('/v1/nodes/:node/validate', {
    policy: 'baremetal:node:validate',
    handle: async (request) => {
      const reasons = await validate(core.db, await nodeOf(core.db, request));
      const all = Object.entries({
        ...reasons,
        management: reasons.power,
        inspect: reasons.network,
      });
      return {
        body: Object.fromEntries(
          all.map(([name, reason]) => [name, { result: reason === undefined, reason }]),
        ),
      };
    },
  }),
];

async function setMaintenance(
  core: BareMetalCore,
  request: Request,
  changes: { maintenance: number; maintenance_reason: string | null },
) {
  await changeNode(core, request, (transaction, { uuid }) =>
    core.update(transaction, uuid, changes),
  );
  return accepted;
}

async function provision(
  core: BareMetalCore,
  request: Request,
  body: Static<typeof Provision>,
): Promise<void> {
  const { target, clean_steps: steps, ...others } = body;
  const before = await nodeOf(core.db, request);
  if (target === 'abort') {
    if (before.operation_id === null || !before.provision_state.includes('wait'))
      throw wrongState(before, target);
    await core.parts.operations.cancel(before.operation_id);
    return;
  }
  const verb = verbs.find((one) => one === target);
  const unsupported = Object.entries(others).find(([, value]) => value !== null)?.[0];
  if (verb === undefined || unsupported !== undefined)
    throw bareMetalFailure(
      'not-implemented',
      `"${unsupported?.slice(0, 64) ?? target}" is not implemented for nodes. See docs/api-coverage.md.`,
    );
  if ((verb === 'clean') !== (steps !== undefined))
    throw invalid('"clean_steps" is required for the target "clean", and invalid for the others.');
  const image = fieldsOf(before).instance_info.image_source;
  if (transitions[verb].action === 'deploy' && image !== undefined)
    await core.parts.images.check(image, String(request.headers['x-auth-token']));
  const action = (steps?.find(({ step }) => step === 'erase_devices') ?? steps?.[0])?.step;
  await changeNode(core, request, (transaction, node) => {
    requireNoServer(node);
    return beginTransition(core, transaction, {
      node,
      verb,
      action,
      requester: requesterOf(request),
    });
  });
}

export function managementRoutes(core: BareMetalCore): Routes {
  const path = '/v1/nodes/:node/management';
  const change = async (request: Request, work: (bmc: Bmc) => Promise<void>) => {
    const node = await nodeOf(core.db, request);
    requireUnlocked(node);
    await work(new Bmc(core, node));
    return { status: 204 };
  };
  return [
    route.get(`${path}/boot_device`, {
      policy: 'baremetal:node:get_boot_device',
      handle: async (request) => ({
        body: await new Bmc(core, await nodeOf(core.db, request)).bootDevice(),
      }),
    }),
    route.get(`${path}/boot_device/supported`, {
      policy: 'baremetal:node:get_boot_device',
      handle: async (request) => {
        await nodeOf(core.db, request);
        return { body: { supported_boot_devices: Object.keys(bootTargets) } };
      },
    }),
    route.put(`${path}/boot_device`, {
      policy: 'baremetal:node:set_boot_device',
      body: Type.Object(
        {
          boot_device: Type.Enum(['pxe', 'disk', 'cdrom', 'bios']),
          persistent: Type.Optional(Flag),
        },
        noExtraFields,
      ),
      handle: (request) =>
        change(request, (bmc) =>
          bmc.setBootDevice(request.body.boot_device, isTrue(request.body.persistent ?? false)),
        ),
    }),
    route.put(`${path}/inject_nmi`, {
      policy: 'baremetal:node:inject_nmi',
      handle: (request) => change(request, (bmc) => bmc.reset('Nmi')),
    }),
  ];
}
