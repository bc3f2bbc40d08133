/** Ironic's state machine. One transaction locks the node and starts the operation. */
import { conflict, invalid } from '#core/api';
import type { NewOperation } from '#core/operations';
import { type BareMetalCore, type Db, labelOf, portsOf, type Tx } from './core.ts';
import { bareMetalFailure } from './failures.ts';
import { fieldsOf, isTrue } from './node-fields.ts';
import type { NodeRow, ProvisionState } from './tables.ts';
import { canBoot } from './wiring.ts';

/** The ramdisk's possible jobs. With `none` it is not booted. */
export const actions = [
  'none',
  'inspect',
  'deploy',
  'erase_devices',
  'erase_devices_metadata',
] as const;
export type Action = (typeof actions)[number];

export const verbs = [
  'manage',
  'inspect',
  'provide',
  'clean',
  'active',
  'rebuild',
  'deleted',
] as const;
export type Verb = (typeof verbs)[number];

interface Transition {
  readonly from: readonly ProvisionState[];
  readonly action: Action;
  readonly working: ProvisionState;
  readonly waiting: ProvisionState;
  readonly done: ProvisionState;
  readonly failed: ProvisionState;
}

const cleaning = {
  action: 'erase_devices',
  working: 'cleaning',
  waiting: 'clean wait',
  failed: 'clean failed',
} as const;
const deploying = {
  action: 'deploy',
  working: 'deploying',
  waiting: 'wait call-back',
  done: 'active',
  failed: 'deploy failed',
} as const;

/** Invariant: every path to `available` includes cleaning. */
export const transitions: Readonly<Record<Verb, Transition>> = {
  manage: {
    from: ['enroll', 'available', 'inspect failed', 'clean failed'],
    action: 'none',
    working: 'verifying',
    waiting: 'verifying',
    done: 'manageable',
    failed: 'enroll',
  },
  inspect: {
    from: ['manageable', 'inspect failed'],
    action: 'inspect',
    working: 'inspecting',
    waiting: 'inspect wait',
    done: 'manageable',
    failed: 'inspect failed',
  },
  provide: { ...cleaning, from: ['manageable'], done: 'available' },
  clean: { ...cleaning, from: ['manageable'], done: 'manageable' },
  active: { ...deploying, from: ['available', 'deploy failed'] },
  rebuild: { ...deploying, from: ['active', 'deploy failed'] },
  deleted: {
    ...cleaning,
    from: ['active', 'deploying', 'wait call-back', 'deploy failed'],
    working: 'deleting',
    done: 'available',
  },
};

export type Requester = Pick<NewOperation, 'projectId' | 'userId' | 'requestId'>;

export const wrongState = (node: NodeRow, verb: string): Error =>
  invalid(
    `The requested action "${verb}" can not be performed on node "${node.uuid}" while it is in state "${node.provision_state}".`,
  );

export function requireUnlocked(node: NodeRow): void {
  if (node.operation_id !== null)
    throw conflict(
      `Node ${labelOf(node)} is locked by operation ${node.operation_id}, please retry after the current operation is completed.`,
    );
}

export const isProtected = (node: NodeRow): boolean => isTrue(fieldsOf(node).protected ?? false);

export function requireUnprotected(node: NodeRow): void {
  if (isProtected(node))
    throw bareMetalFailure(
      'node-protected',
      `Node ${labelOf(node)} is protected and cannot be undeployed, rebuilt or deleted. Unset protected first.`,
    );
}

/** Returns, for each of the node's interfaces, the reason why it cannot be used. */
export async function validate(db: Db, node: NodeRow) {
  const { driver_info, instance_info, boot_interface } = fieldsOf(node);
  const unless = (isValid: boolean, reason: string) =>
    isValid ? undefined : `Node ${labelOf(node)} ${reason}`;
  return {
    power: unless(
      driver_info.redfish_address !== undefined,
      'has no BMC. Set redfish_address in driver_info.',
    ),
    boot: unless(
      (boot_interface === 'redfish-virtual-media') === (driver_info.deploy_iso !== undefined),
      'needs both deploy_iso in driver_info and the boot interface redfish-virtual-media, or neither.',
    ),
    network: unless(
      (await portsOf(db, node.uuid)).some(canBoot),
      'has no port to boot from. Create one with pxe_enabled and local_link_connection.',
    ),
    deploy: unless(
      instance_info.image_source !== undefined,
      'has no image. Set image_source in instance_info to an image ID.',
    ),
  };
}

export async function beginTransition(
  core: BareMetalCore,
  transaction: Tx,
  request: {
    readonly node: NodeRow;
    readonly verb: Verb;
    readonly action?: Action | undefined;
    readonly requester?: Requester;
  },
): Promise<void> {
  const { node, verb } = request;
  const { from, working, done, action: usual } = transitions[verb];
  if (!from.includes(node.provision_state)) throw wrongState(node, verb);
  if (verb === 'deleted' || verb === 'rebuild') requireUnprotected(node);
  const skipsCleaning = done === 'available' && !isTrue(fieldsOf(node).automated_clean ?? true);
  const action = skipsCleaning ? 'none' : (request.action ?? usual);
  // Undeploying is always accepted, and preempts the running operation.
  if (verb !== 'deleted') {
    requireUnlocked(node);
    if (verb === 'manage' && node.provision_state !== 'enroll')
      return core.update(transaction, node.uuid, { provision_state: done, last_error: null });
    await requireReady(transaction, node, action);
  }
  const operation = await core.parts.operations.start(
    {
      ...request.requester,
      workflow: 'node.provision',
      input: { nodeId: node.uuid, verb, action, preempted: node.operation_id },
      resource: { type: 'baremetal-node', id: node.uuid },
    },
    transaction,
  );
  await core.update(transaction, node.uuid, {
    operation_id: operation.id,
    provision_state: working,
    target_provision_state: done,
    target_power_state: null,
    last_error: null,
    job_json: null,
  });
}

export async function requireReady(db: Db, node: NodeRow, action: Action): Promise<void> {
  if (action !== 'none' && node.maintenance === 1)
    throw invalid(`Node ${labelOf(node)} is in maintenance mode. Unset maintenance first.`);
  const { power, boot, network, deploy } = await validate(db, node);
  const reason =
    power ??
    (action === 'none' ? undefined : (boot ?? network)) ??
    (action === 'deploy' ? deploy : undefined);
  if (reason !== undefined) throw invalid(reason);
}
