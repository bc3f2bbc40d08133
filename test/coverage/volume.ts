/** API coverage of Cinder 3.0 to 3.70, from the route table and the list of absent features. */

import type { Route } from '../../core/api/index.ts';
import type { VolumeCaller } from '../../core/volume/caller.ts';
import { unimplementedVolumePaths } from '../../core/volume/resources/unimplemented.ts';

/** Actions that share one route and are selected by the body. */
const actions: Readonly<Record<string, readonly string[]>> = {
  'POST /volumes/:volume_id/action': [
    'os-attach',
    'os-detach',
    'os-force_detach',
    'os-reserve',
    'os-unreserve',
    'os-begin_detaching',
    'os-roll_detaching',
    'os-initialize_connection',
    'os-terminate_connection',
    'os-volume_upload_image',
    'os-extend',
    'os-retype',
    'pileus:rotate-key',
    'os-reimage',
    'revert',
    'pileus-release',
    'os-update_readonly_flag',
    'os-set_bootable',
    'os-set_image_metadata',
    'os-unset_image_metadata',
    'os-show_image_metadata',
    'os-reset_status',
    'os-force_delete',
    'os-unmanage',
    'os-migrate_volume',
    'os-migrate_volume_completion',
  ],
  'POST /snapshots/:snapshot_id/action': [
    'os-reset_status',
    'os-force_delete',
    'os-unmanage',
    'os-update_snapshot_status',
  ],
  'POST /backups/:backup_id/action': ['os-reset_status', 'os-force_delete'],
  'POST /groups/:group_id/action': [
    'delete',
    'reset_status',
    'enable_replication',
    'disable_replication',
    'failover_replication',
    'list_replication_targets',
  ],
};

const notes: Readonly<Record<string, string>> = {
  'os-reset_status': 'sets an error status; any other value recomputes the status',
  'pileus:rotate-key':
    'Pileus extension: rotates the key of an encrypted volume without rewriting its data',
  'pileus-release': 'Pileus extension: frees the volume from holders that have no connection',
  'os-migrate_volume': '400: there is only one pool',
  'os-update_snapshot_status': '400: hypervisor-assisted snapshots are not used',
  failover_replication: 'the backend ID is a joined region, as in `failover_host`',
  reset_status: 'clears the last failure',
};

/** The responses to the other actions and routes of the API reference. */
const refusals: readonly (readonly [operation: string, note: string])[] = [
  ['PUT /os-services/get-log, set-log', '404'],
];

export function volumeRows(routes: readonly Route<VolumeCaller>[]): string[][] {
  const prefix = '/v3/:project_id';
  const missing = new Map(unimplementedVolumePaths.map(([what, path]) => [path, what]));
  const rows: string[][] = [];
  for (const { method, path, policy } of routes) {
    if (!path.startsWith(prefix)) continue;
    const short = path.slice(prefix.length);
    const operation = `${method} ${short}`;
    const what = missing.get(short);
    if (what !== undefined) {
      rows.push([`\`${operation}\``, 'refused', `501: ${what}`]);
      continue;
    }
    const named = actions[operation];
    if (named === undefined) rows.push([`\`${operation}\``, 'works', `\`${policy}\``]);
    else
      for (const name of named) rows.push([`\`${operation}\` ${name}`, 'works', notes[name] ?? '']);
  }
  for (const [operation, note] of refusals) rows.push([`\`${operation}\``, 'refused', note]);
  return rows.sort(([a = ''], [b = '']) => (a < b ? -1 : 1));
}
