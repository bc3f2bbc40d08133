/** `POST /snapshots/{id}/action`, for administrators and for hypervisor-assisted snapshots. */
import Type from 'typebox';
import { Value } from 'typebox/value';
import type { Route } from '#core/api';
import { updateRows } from '#core/state';
import { parameter, type Request, scoped, type VolumeCaller } from '../caller.ts';
import { beginSnapshotDelete } from '../changes/snapshots.ts';
import type { VolumeCore } from '../core.ts';
import type { Tx } from '../database.ts';
import { unknownAction, volumeFailure } from '../failures.ts';
import { targetOf, visibleRow } from '../rows.ts';
import { snapshotStatus } from '../status/status.ts';
import { overrideStatus } from '../status/status-override.ts';
import type { SnapshotRow } from '../tables.ts';
import { unmanageSnapshot } from './manage/manage-snapshots.ts';

const admin = 'volume_extension:snapshot_admin_actions';
const unmanaged = 'snapshot_extension:snapshot_unmanage';
const rules: Readonly<Record<string, string>> = {
  'os-reset_status': `${admin}:reset_status`,
  'os-force_delete': `${admin}:force_delete`,
  'os-unmanage': unmanaged,
  'os-update_snapshot_status': 'volume_extension:snapshot_actions:update_snapshot_status',
};

export function snapshotActionRoutes(core: VolumeCore): Route<VolumeCaller>[] {
  const target = targetOf(core.db, 'volume_snapshot', 'snapshot_id');
  return scoped.post('/snapshots/:snapshot_id/action', {
    // Each action's own rule is checked below.
    policy: 'volume:get_snapshot',
    target,
    body: Type.Object({}, { minProperties: 1, maxProperties: 1 }),
    handle: async (request) => {
      const [name = ''] = Object.keys(request.body);
      const rule = Object.hasOwn(rules, name) ? rules[name] : undefined;
      if (rule === undefined) throw unknownAction(name);
      if (!request.may(rule, await target(request)))
        throw volumeFailure('forbidden-action', { action: rule });
      await run(core, request, name);
      return { status: 202 };
    },
  });
}

async function run(core: VolumeCore, request: Request<object>, name: string): Promise<void> {
  await core.change(async (transaction) => {
    const id = parameter(request, 'snapshot_id');
    const row = await visibleRow(transaction, request, 'volume_snapshot', id);
    if (name === 'os-unmanage') return unmanageSnapshot(core, transaction, row);
    if (name === 'os-force_delete')
      return beginSnapshotDelete(core, transaction, request, row, true);
    const input: unknown = Reflect.get(Reflect.get(request.body, name) ?? {}, 'status');
    const isUpdate = name === 'os-update_snapshot_status';
    if (isUpdate) checkTransition(row, input);
    await overrideStatus(transaction, 'volume_snapshot', id, input);
    if (isUpdate) await setProgress(transaction, id, Reflect.get(request.body, name));
  });
}

async function setProgress(transaction: Tx, id: string, input: unknown): Promise<void> {
  if (!Value.Check(progressed, input))
    throw volumeFailure('invalid-input', { why: 'progress must be a percentage, 0% to 100%.' });
  const { progress } = input;
  if (progress === undefined) return;
  await updateRows(transaction, 'volume_snapshot', { id }, { said_progress: progress });
}

const progressed = Type.Object({
  progress: Type.Optional(Type.String({ pattern: '^(100|[0-9]{1,2})%$' })),
});

const transitions: Readonly<Record<string, readonly string[]>> = {
  creating: ['creating', 'available', 'error'],
  deleting: ['deleting', 'error_deleting'],
};

/** The status transitions that a hypervisor may report for its snapshots. */
function checkTransition(row: SnapshotRow, input: unknown): void {
  const current = snapshotStatus(row);
  const allowed = Object.hasOwn(transitions, current) ? transitions[current] : undefined;
  if (row.operation_id !== null || allowed === undefined)
    throw volumeFailure('refused', {
      why: `Snapshot status ${current} not allowed for update_snapshot_status`,
    });
  if (allowed.includes(String(input))) return;
  throw volumeFailure('refused', {
    why: `Provided snapshot status ${String(input).slice(0, 64)} not allowed for snapshot with status ${current}.`,
  });
}
