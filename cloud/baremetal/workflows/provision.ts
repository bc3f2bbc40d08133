/**
 * Verifies, inspects, deploys or cleans a node.
 *
 * 1. `release`: when undeploying, cancel the running operation, detach the tenant's ports and power
 *    off.
 * 2. `prepare`: check the BMC, build the ramdisk, and wait for the image's volume.
 * 3. `boot`: power off, connect the provisioning network, and boot from it.
 * 4. `wait`: the ramdisk fetches its job and reports (`boot-server.ts`). It keeps retrying while
 *    the controller is down.
 * 5. `finish`: power off and leave the provisioning network.
 * 6. `start`: after a deployment, connect the tenant's ports and boot from disk.
 */
import Type, { type Static } from 'typebox';
import { isFailure, isRecent } from '#common';
import { conflict } from '#core/api';
import {
  declareWorkflow,
  hasEnded,
  type Operation,
  rerunLater,
  type Step,
  type StepContext,
  type StepResult,
  type Workflow,
} from '#core/operations';
import { findRow, tablesOf } from '#core/state';
import { type BareMetalCore, getNode, type ImageDisk, labelOf, type Tx } from '../core.ts';
import { inspectionColumns, type Job, reportedError } from '../jobs.ts';
import { columnsOf, fieldsOf } from '../node-fields.ts';
import { Bmc, type BootDevice } from '../redfish.ts';
import type { BareMetalTables, NodeRow } from '../tables.ts';
import { actions, requireReady, transitions, verbs } from '../transitions.ts';
import { connectNics, detachVifs } from '../wiring.ts';

const Input = Type.Object({
  nodeId: Type.String(),
  verb: Type.Enum([...verbs]),
  action: Type.Enum([...actions]),
  preempted: Type.Union([Type.String(), Type.Null()]),
});
type Input = Static<typeof Input>;

interface Context extends StepContext<Input> {
  readonly core: BareMetalCore;
  readonly node: NodeRow;
  readonly bmc: Bmc;
  /** Has no effect once the operation is preempted. */
  write(changes: Partial<NodeRow>): Promise<void>;
}
type Result = Promise<StepResult | undefined>;

/** How often the power and the connection of a waiting node are checked. */
const checkUs = 15_000_000;
const restartsMax = 3;
/** Erasing a large hard disk takes more than a day. */
const jobUsMax = 7 * 86_400_000_000;

export function provisionWorkflow(core: BareMetalCore): Workflow {
  const withNode = (run: (context: Context) => Result) => async (step: StepContext<Input>) => {
    const node = await getNode(core.db, step.input.nodeId);
    const write = (changes: Partial<NodeRow>) =>
      core.change(async (transaction) => {
        if (await findLocked(transaction, step.operation, node.uuid))
          await core.update(transaction, node.uuid, changes);
      });
    return run({ ...step, core, node, write, bmc: new Bmc(core, node, step.signal) });
  };
  const step = (name: string, run: (context: Context) => Result): Step<Input> => ({
    name,
    timeoutMs: 900_000,
    retriesMax: 6,
    run: withNode(run),
  });
  return declareWorkflow({
    name: 'node.provision',
    input: Input,
    steps: [
      step('release', release),
      { ...step('prepare', prepare), retriesMax: 2 },
      { ...step('boot', boot), undo: withNode(abandon) },
      step('wait', wait),
      step('finish', finish),
      step('start', start),
    ],
    ended: async (untyped, operation, { nodeId, verb }) => {
      const transaction = tablesOf<BareMetalTables>(untyped);
      if (!(await findLocked(transaction, operation, nodeId))) return;
      const { done, failed } = transitions[verb];
      const error = operation.state === 'failed' ? operation.error?.message : undefined;
      await core.update(transaction, nodeId, {
        operation_id: null,
        job_json: null,
        report: null,
        target_provision_state: null,
        ...(operation.state === 'succeeded'
          ? { provision_state: done }
          : {
              provision_state: failed,
              last_error: error ?? 'The operation was aborted by request.',
            }),
      });
    },
  });
}

const findLocked = (transaction: Tx, { id }: Operation, uuid: string) =>
  findRow(transaction, 'baremetal_node', { uuid, operation_id: id }, ['uuid']);

async function release({ core, node, bmc, input, operation, write }: Context): Result {
  if (input.verb !== 'deleted') return undefined;
  const { operations } = core.parts;
  const preempted = input.preempted === null ? undefined : await operations.find(input.preempted);
  if (preempted !== undefined && !hasEnded(preempted)) {
    await operations.cancel(preempted.id).catch((error: unknown) => {
      // The operation has just ended.
      if (!isFailure(error, 'conflict')) throw error;
    });
    return rerunLater(operation, core.clock);
  }
  await detachVifs(core, node.uuid);
  const { instance_uuid: _, ...fields } = fieldsOf(node);
  await write({ ...columnsOf({ ...fields, instance_info: {} }), root_disk: null });
  await bmc.setPower('power off');
  await write({ power_state: 'power off', provision_state: 'cleaning' });
  return undefined;
}

async function prepare({ core, node, bmc, input, operation, write }: Context): Result {
  await requireReady(core.db, node, input.action);
  if (input.verb === 'provide') await bmc.setPower('power off');
  await write({ power_state: await bmc.power() });
  if (input.action !== 'none') await core.parts.ramdisk();
  if (input.action !== 'deploy') return undefined;
  const image = await core.parts.images.findDisk(fieldsOf(node).instance_info.image_source ?? '');
  return image === undefined ? rerunLater(operation, core.clock) : { remember: { image } };
}

async function boot({ core, node, bmc, input, operation, memory, write }: Context): Result {
  if (input.action === 'none') return undefined;
  await bmc.setPower('power off');
  const job: Job = {
    id: operation.id,
    action: input.action,
    image: memory.image as ImageDisk | undefined,
  };
  await write({ job_json: JSON.stringify(job), report: null, heartbeat_at_us: null });
  await connectNics(core, node.uuid, 'provisioning');
  const iso = fieldsOf(node).driver_info.deploy_iso;
  if (iso !== undefined) await bmc.setMedium(iso);
  await bootFrom(bmc, iso === undefined ? 'pxe' : 'cdrom');
  await write({ power_state: 'power on', provision_state: transitions[input.verb].waiting });
  return undefined;
}

async function bootFrom(bmc: Bmc, device: BootDevice): Promise<void> {
  try {
    await bmc.setBootDevice(device, true);
  } catch (error) {
    // Some BMCs only override the next boot.
    if (!isFailure(error, 'invalid')) throw error;
    await bmc.setBootDevice(device, false);
  }
  await bmc.setPower('power on');
}

async function wait(context: Context): Result {
  const { core, node, bmc, input, operation, memory, write } = context;
  if (input.action === 'none') return undefined;
  if (node.report !== null) {
    const error = reportedError(node.report);
    if (error !== undefined)
      throw conflict(`The ramdisk of node ${labelOf(node)} failed: ${error}`);
    if (input.action === 'inspect')
      await write({
        ...inspectionColumns(node, node.report),
        inspection_finished_at_us: core.nowUs(),
      });
    return undefined;
  }
  const bootedUs = node.provision_updated_at_us ?? 0;
  const silentS =
    (core.clock.earliestUs() - Math.max(node.heartbeat_at_us ?? bootedUs, core.startedUs)) / 1e6;
  if (
    silentS > core.parts.settings.callbackTimeoutS ||
    core.clock.earliestUs() - operation.createdAtUs > jobUsMax
  )
    throw conflict(
      `Timeout while waiting for the ramdisk of node ${labelOf(node)}. Check the machine's console, and the address and local_link_connection of its port.`,
    );
  const pollAgain = rerunLater(operation, core.clock);
  // Firmware requests the boot script only once, and the controller may have been down then.
  if (node.heartbeat_at_us === null && bootedUs < core.startedUs) {
    await boot(context);
    return pollAgain;
  }
  if (isRecent(core.clock, Number(memory.checkedUs), checkUs)) return pollAgain;
  let isOff = false;
  await logFailure(context, async () => {
    await connectNics(core, node.uuid, 'provisioning');
    isOff = (await bmc.power()) === 'power off';
  });
  if (!isOff) return { ...pollAgain, remember: { checkedUs: core.nowUs() } };
  const restarts = Number(memory.restarts ?? 0) + 1;
  if (restarts > restartsMax)
    throw conflict(`Node ${labelOf(node)} lost power ${restarts} times. Check its hardware.`);
  await boot(context);
  return { ...pollAgain, remember: { restarts } };
}

async function finish({ core, node, bmc, input, write }: Context): Result {
  if (input.action === 'none') return undefined;
  await bmc.setPower('power off');
  await write({ power_state: 'power off', job_json: null });
  if (fieldsOf(node).driver_info.deploy_iso !== undefined) await bmc.setMedium(undefined);
  await connectNics(core, node.uuid, 'nothing');
  return undefined;
}

async function start({ core, node, bmc, input, write }: Context): Result {
  if (input.action !== 'deploy') return undefined;
  await connectNics(core, node.uuid, 'tenant');
  await bootFrom(bmc, 'disk');
  await write({ power_state: 'power on' });
  return undefined;
}

/** A dead BMC must not keep the node locked. */
async function abandon(context: Context): Result {
  await logFailure(context, () => connectNics(context.core, context.node.uuid, 'nothing'));
  await logFailure(context, () => finish(context));
  return undefined;
}

async function logFailure({ core, node }: Context, work: () => Promise<unknown>): Promise<void> {
  try {
    await work();
  } catch (error) {
    if (!isFailure(error) || error.kind === 'closed') throw error;
    core.log.warn({ node: node.uuid }, error.message);
  }
}
