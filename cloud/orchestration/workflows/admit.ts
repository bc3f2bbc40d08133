/**
 * Holds a stack to its limits when resources begin. A request has checked what it could foresee; counts and sizes that come from attributes are known
 * only now. The check runs in the transaction that writes the resources, so nested stacks that grow at the same time cannot pass it together.
 */
import type { Tx } from '../core.ts';
import { currentOf } from '../plan/order.ts';
import { noState, type ResourceRecord, withChange } from '../stack-resources/state.ts';
import { rootOf, treeBytesOf, treeSizeOf } from '../stack-resources/tree-size.ts';
import type { StackView } from '../stacks/view.ts';
import { tooManyResources } from '../template/definition.ts';
import { limitExceeded } from '../template/meter.ts';
import { isList, isMap, type Value } from '../template/value.ts';
import { failed } from './act.ts';
import { type Decision, nothing } from './decision.ts';

/** The decision, or one in which the first resource that does not fit fails and no other begins. */
export async function admitted(view: StackView, decision: Decision, tx: Tx): Promise<Decision> {
  // A rollback returns to what has fitted before.
  if (view.content.rollback !== undefined || decision.failure !== undefined) return decision;
  const current = currentOf(view.things);
  const begun = decision.things.filter(
    ({ status, action }) => status === 'IN_PROGRESS' && action !== 'DELETE',
  );
  const added = begun.filter(({ name }) => !current.has(name));
  const grown = begun
    .map((thing) => ({ thing, ...growthOf(current.get(thing.name), thing) }))
    .filter(({ bytes }) => bytes > smallBytesMax);
  const tooMany = await countRefusal(view, added.length, tx);
  const thing = tooMany === undefined ? grown[0]?.thing : added[0];
  const refusal = tooMany ?? (await sizeRefusal(view, grown, tx));
  if (refusal === undefined || thing === undefined) return decision;
  const former = current.get(thing.name);
  const action = former?.status === 'COMPLETE' ? { action: 'UPDATE' } : {};
  const refused =
    former === undefined
      ? withChange(thing, { action: 'CREATE', physical_id: null }, noState)
      : withChange(former, { ...action, revision: thing.revision });
  return { ...nothing, things: [failed(refused, refusal)] };
}

async function countRefusal({ core, stack }: StackView, added: number, tx: Tx) {
  const max = core.settings.resourcesPerStack;
  if (added === 0 || max < 0) return undefined;
  const root = await rootOf(tx, stack);
  const { existing, wanted, older } = await treeSizeOf(tx, root.id, Number(root.begun_at_us));
  const isRootChanging = Number(root.wanted) !== Number(root.settled);
  // An update may exchange the resources of a stack that is too large already.
  const fits = isRootChanging
    ? wanted + added <= Math.max(max, older) && existing - older + added <= max
    : wanted + added <= max;
  return fits ? undefined : tooManyResources(max);
}

interface Size {
  readonly values: number;
  readonly bytes: number;
}

/** Growth below this is bounded by the number of resources, and not worth reading the sizes of the others for. */
const smallBytesMax = 4_096;

/** Properties are stored as applied and as wanted, and encoded. */
const storedBytesPerByte = 3;

async function sizeRefusal({ core, stack, things }: StackView, grown: readonly Size[], tx: Tx) {
  if (grown.length === 0) return undefined;
  const { requestValuesMax, requestBytesMax } = core.settings;
  const [valuesMax, bytesMax] = [requestValuesMax / 2, 2 * requestBytesMax];
  if (totalOf([...things.map(sizeOf), ...grown]).values > valuesMax)
    return limitExceeded(
      `The properties of the stack's resources have more than ${valuesMax} values (half of orchestration.requestValuesMax). Split the stack.`,
    );
  const stored = await treeBytesOf(tx, (await rootOf(tx, stack)).id);
  return stored + storedBytesPerByte * totalOf(grown).bytes <= bytesMax
    ? undefined
    : limitExceeded(
        `The resources of the stack and its nested stacks take more than ${bytesMax} bytes to store (twice orchestration.requestBytesMax). Split the stack.`,
      );
}

function growthOf(before: ResourceRecord | undefined, after: ResourceRecord): Size {
  const [was, is] = [before ? sizeOf(before) : totalOf([]), sizeOf(after)];
  return { values: is.values - was.values, bytes: is.bytes - was.bytes };
}

const totalOf = (all: readonly Size[]): Size => ({
  values: all.reduce((sum, { values }) => sum + values, 0),
  bytes: all.reduce((sum, { bytes }) => sum + bytes, 0),
});

/** About as in JSON. */
function sizeOf({ state }: ResourceRecord): Size {
  let [values, bytes] = [0, 0];
  const add = (value: Value): void => {
    values += 1;
    bytes += typeof value === 'string' ? value.length + 3 : 3;
    if (isList(value)) value.forEach(add);
    else if (isMap(value)) for (const entry of Object.entries(value)) entry.forEach(add);
  };
  add([state.wanted, state.metadata]);
  return { values, bytes };
}
