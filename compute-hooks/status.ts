/** Derives a server's status from its row. No status is stored, so none can get stuck. */
import type { ServerRow } from './tables.ts';

/** An operation's task state, its interim status, and whether its failure means ERROR. */
interface Kind {
  readonly task: string;
  readonly status?: string;
  readonly breaks?: true;
}

export const kinds = {
  'server.create': { task: 'spawning', status: 'BUILD', breaks: true },
  'server.delete': { task: 'deleting', breaks: true },
  'server.start': { task: 'powering-on' },
  'server.stop': { task: 'powering-off' },
  'server.reboot': { task: 'rebooting', status: 'REBOOT' },
  'server.reboot-hard': { task: 'rebooting_hard', status: 'HARD_REBOOT', breaks: true },
  'server.pause': { task: 'pausing' },
  'server.unpause': { task: 'unpausing' },
  'server.suspend': { task: 'suspending' },
  'server.resume': { task: 'resuming', breaks: true },
  'server.rebuild': { task: 'rebuilding', status: 'REBUILD', breaks: true },
  'server.resize': { task: 'resize_prep', status: 'RESIZE', breaks: true },
  'server.migrate': { task: 'resize_prep', status: 'RESIZE', breaks: true },
  'server.confirm-resize': { task: 'resize_confirming' },
  'server.revert-resize': { task: 'resize_reverting', status: 'REVERT_RESIZE', breaks: true },
  'server.live-migrate': { task: 'migrating', status: 'MIGRATING' },
  'server.relocate': { task: 'migrating' },
  'server.evacuate': { task: 'rebuilding', status: 'REBUILD', breaks: true },
  'server.image': { task: 'image_snapshot' },
  'server.backup': { task: 'image_backup' },
  'server.shelve': { task: 'shelving' },
  'server.offload': { task: 'shelving_offloading' },
  'server.unshelve': { task: 'unshelving', breaks: true },
  'server.rescue': { task: 'rescuing', breaks: true },
  'server.unrescue': { task: 'unrescuing', breaks: true },
  'server.restore': { task: 'restoring' },
  'server.soft-delete': { task: 'soft-deleting' },
  'server.attach-volume': { task: '' },
  'server.detach-volume': { task: '' },
  'server.swap-volume': { task: '' },
  'server.attach-port': { task: '' },
  'server.detach-port': { task: '' },
} as const satisfies Record<string, Kind>;

export type ServerKind = keyof typeof kinds;

export type StatusInput = Pick<
  ServerRow,
  'made' | 'operation_id' | 'operation_kind' | 'failure' | 'power' | 'mode' | 'deleted_at_us'
>;

function kindOf(row: StatusInput): Kind | undefined {
  const kind = row.operation_kind ?? '';
  return Object.hasOwn(kinds, kind) ? kinds[kind as ServerKind] : undefined;
}

export function isBroken(row: StatusInput): boolean {
  if (row.operation_id !== null) return false;
  if (row.made === 0) return true;
  return row.failure !== null && kindOf(row)?.breaks === true;
}

export function vmState(row: StatusInput): string {
  if (row.deleted_at_us !== null) return 'deleted';
  if (isBroken(row)) return 'error';
  if (row.made === 0) return 'building';
  const modes: Readonly<Record<string, string>> = {
    rescued: 'rescued',
    shelved: 'shelved',
    offloaded: 'shelved_offloaded',
    resized: 'resized',
    'soft-deleted': 'soft-delete',
  };
  if (row.mode !== 'normal') return modes[row.mode] ?? 'error';
  const powers: Readonly<Record<string, string>> = {
    running: 'active',
    stopped: 'stopped',
    paused: 'paused',
    suspended: 'suspended',
  };
  return powers[row.power] ?? 'error';
}

export function taskState(row: StatusInput): string | null {
  if (row.operation_id === null) return null;
  const task = kindOf(row)?.task ?? '';
  return task === '' ? null : task;
}

const statusOfVm: Readonly<Record<string, string>> = {
  active: 'ACTIVE',
  building: 'BUILD',
  stopped: 'SHUTOFF',
  paused: 'PAUSED',
  suspended: 'SUSPENDED',
  rescued: 'RESCUE',
  error: 'ERROR',
  deleted: 'DELETED',
  'soft-delete': 'SOFT_DELETED',
  shelved: 'SHELVED',
  shelved_offloaded: 'SHELVED_OFFLOADED',
  resized: 'VERIFY_RESIZE',
};

const statuses = new Set<string>([
  ...Object.values(statusOfVm),
  ...Object.values(kinds).flatMap((kind: Kind) => kind.status ?? []),
  // Further Nova statuses, which are accepted as filter values.
  ...['MIGRATING', 'PASSWORD', 'REVERT_RESIZE', 'UNKNOWN'],
]);
export const isStatus = (text: string): boolean => statuses.has(text);

export function serverStatus(row: StatusInput): string {
  const meanwhile = row.operation_id === null ? undefined : kindOf(row)?.status;
  return meanwhile ?? statusOfVm[vmState(row)] ?? 'UNKNOWN';
}

export const powerStates = { running: 1, paused: 3, stopped: 4, suspended: 7 } as const;

export function powerState(row: StatusInput): number {
  if (row.made === 0 || row.mode === 'offloaded') return row.made === 0 ? 0 : 4;
  if (row.mode === 'shelved') return 4;
  return powerStates[row.power as keyof typeof powerStates] ?? 0;
}
