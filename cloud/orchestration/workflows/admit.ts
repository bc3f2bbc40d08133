/**
 * Enforces a stack's limits when resources start. Counts and sizes that come from attributes are
 * unknown when the request is validated. The check runs in the transaction that writes the
 * resources, so nested stacks that grow at the same time cannot all pass it.
 */
import type { Tx } from '../core.ts';
import { currentOf } from '../plan/order.ts';
import type { ResourceRecord } from '../resource-runtime/resource-record.ts';
import { noState, withChange } from '../resource-runtime/state.ts';
import { rootOf, treeBytesOf, treeSizeOf } from '../resource-runtime/tree-size.ts';
import type { StackView } from '../stack-model/view.ts';
import { tooManyResources } from '../template/definition.ts';
import { limitExceeded } from '../template/meter.ts';
import { isList, isMap } from '../template/value.ts';
import type { Value } from '../template/value-types.ts';
import { failedRecord } from './act.ts';
import { type Decision, emptyDecision } from './decision.ts';

/** If a resource exceeds a limit, returns a decision in which it fails and no other starts. */
export async function enforceStackLimits(
  view: StackView,
  decision: Decision,
  tx: Tx,
): Promise<Decision> {
  // A rollback returns to a state that was within the limits.
  if (view.content.rollback !== undefined || decision.failure !== undefined) return decision;
  const current = currentOf(view.records);
  const begun = decision.records.filter(
    ({ status, action }) => status === 'IN_PROGRESS' && action !== 'DELETE',
  );
  const added = begun.filter(({ name }) => !current.has(name));
  const grown = begun
    .map((resource) => ({ resource, ...growthOf(current.get(resource.name), resource) }))
    .filter(({ bytes }) => bytes > smallBytesMax);
  const tooMany = await countRefusal(view, added.length, tx);
  const record = tooMany === undefined ? grown[0]?.resource : added[0];
  const refusal = tooMany ?? (await sizeRefusal(view, grown, tx));
  if (refusal === undefined || record === undefined) return decision;
  const former = current.get(record.name);
  const action = former?.status === 'COMPLETE' ? { action: 'UPDATE' } : {};
  const refused =
    former === undefined
      ? withChange(record, { action: 'CREATE', physical_id: null }, noState)
      : withChange(former, { ...action, revision: record.revision });
  return { ...emptyDecision, records: [failedRecord(refused, refusal)] };
}

async function countRefusal({ core, stack }: StackView, added: number, tx: Tx) {
  const max = core.settings.resourcesPerStack;
  if (added === 0 || max < 0) return undefined;
  const root = await rootOf(tx, stack);
  const { existing, wanted, older } = await treeSizeOf(tx, root.id, Number(root.begun_at_us));
  const isRootChanging = Number(root.wanted) !== Number(root.settled);
  // An update may replace the resources of a stack that is already too large.
  const fits = isRootChanging
    ? wanted + added <= Math.max(max, older) && existing - older + added <= max
    : wanted + added <= max;
  return fits ? undefined : tooManyResources(max);
}

interface Size {
  readonly values: number;
  readonly bytes: number;
}

/** Smaller growth is bounded by the number of resources, and is not worth a size query. */
const smallBytesMax = 4_096;

/** Properties are stored twice, as `applied` and `wanted`, and then encoded. */
const storedBytesPerByte = 3;

async function sizeRefusal({ core, stack, records }: StackView, grown: readonly Size[], tx: Tx) {
  if (grown.length === 0) return undefined;
  const { requestValuesMax, requestBytesMax } = core.settings;
  const [valuesMax, bytesMax] = [requestValuesMax / 2, 2 * requestBytesMax];
  if (totalOf([...records.map(sizeOf), ...grown]).values > valuesMax)
    return limitExceeded(
      `The properties of the stack's resources have more than ${valuesMax} values. Split the stack.`,
    );
  const stored = await treeBytesOf(tx, (await rootOf(tx, stack)).id);
  return stored + storedBytesPerByte * totalOf(grown).bytes <= bytesMax
    ? undefined
    : limitExceeded(
        `The resources of the stack and its nested stacks take more than ${bytesMax} bytes to store. Split the stack.`,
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

/** Approximates the size in JSON. */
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
