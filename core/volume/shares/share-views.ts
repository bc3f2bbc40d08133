/** Shares as the API and `pileus share` show them. */
import { isIPv6 } from 'node:net';
import type { VolumeCore } from '../core.ts';
import { timeOf } from '../fields.ts';
import { findSchedule } from '../schedules/schedule-rows.ts';
import { isDiscarded, isStopped, listShareRows, type ShareRow, termsOf } from './share-rules.ts';

export interface ShareView {
  /** Also that of its volume. */
  readonly id: string;
  readonly name: string;
  readonly project_id: string;
  /** In GiB. */
  readonly size: number;
  /** `starting`: no server has its present settings yet. `unavailable` has a `problem`. */
  readonly status: 'starting' | 'available' | 'unavailable' | 'deleting';
  readonly problem: string | null;
  readonly encrypted: boolean;
  /** Its snapshot schedule, as in `hourly=24,daily=7`. */
  readonly snapshots: string | null;
  /** The machine that serves it. */
  readonly server: string | null;
  readonly smb: { readonly host: string; readonly port: number; readonly path: string } | null;
  readonly nfs: (NonNullable<ShareView['smb']> & { readonly networks: readonly string[] }) | null;
  readonly created_at: string | null;
}

export async function shareView(core: VolumeCore, row: ShareRow): Promise<ShareView> {
  const { id, share_name: name } = row;
  const { slot, smb, networks } = termsOf(row);
  const { reports, access } = core.shares;
  const host = (reports.find((one) => one.host)?.host ?? core.nbd.host).replace(/^\[|\]$/g, '');
  const inPath = isIPv6(host) ? `[${host}]` : host;
  const nfs = { host, port: access.nfsPort + slot, path: `${inPath}:/${name}`, networks };
  return {
    id,
    name,
    project_id: row.project_id,
    size: row.size_gib,
    ...stateOf(core, row),
    encrypted: row.encryption_key_id !== null,
    snapshots: (await findSchedule(core, id))?.keep ?? null,
    smb: smb ? { host, port: access.smbPort, path: `//${host}/${name}` } : null,
    nfs: networks.length > 0 ? nfs : null,
    created_at: timeOf(row.created_at_us),
  };
}

/** By the machines' last reports. */
export function stateOf(
  { shares: { reports } }: VolumeCore,
  row: ShareRow,
): Pick<ShareView, 'status' | 'problem' | 'server'> {
  const { revision } = termsOf(row);
  const states = reports.flatMap(({ machine, shares }) =>
    shares.filter(({ id }) => id === row.id).map((one) => ({ ...one, machine })),
  );
  const current = states.find((one) => one.revision === revision);
  const { machine: server = null, problem = null } = current ?? states[0] ?? {};
  if (isStopped(row)) return { status: 'deleting', problem: null, server };
  if (current !== undefined) return { status: 'available', problem, server };
  const refusal = reports.find((one) => one.refusal)?.refusal;
  const why = (row.made === 0 ? row.failure : problem) ?? (server === null ? refusal : undefined);
  return { status: why ? 'unavailable' : 'starting', problem: why ?? null, server };
}

export async function listShares(core: VolumeCore, projectId?: string): Promise<ShareView[]> {
  const views: ShareView[] = [];
  for (const row of await listShareRows(core.db))
    if (!isDiscarded(row) && row.project_id === (projectId ?? row.project_id))
      views.push(await shareView(core, row));
  return views;
}

/** The lines of `status`. */
export async function shareStatus(core: VolumeCore) {
  const { reports } = core.shares;
  const rows = reports.length === 0 ? [] : await listShareRows(core.db);
  const shares = rows
    .filter((row) => !isDiscarded(row))
    .map((row) => ({ name: row.share_name, ...stateOf(core, row) }));
  const problems = shares.flatMap(({ name, status, problem }) => {
    const state = status === 'available' ? 'has a problem' : 'is not served';
    return problem === null
      ? []
      : [{ subject: name, text: `The share ${name} ${state}: ${problem}` }];
  });
  if (shares.length === 0) return { problems, notes: [] };
  for (const { machine, refusal } of reports.length > 1 ? reports : [])
    if (refusal)
      problems.push({ subject: machine, text: `${machine} cannot serve shares: ${refusal}` });
  const served = shares.filter(({ status }) => status === 'available');
  const on = served[0] === undefined || reports.length === 1 ? '' : ` by ${served[0].server}`;
  const notes = [
    `${served.length} of ${shares.length} shares are served${on}: \`pileus share list\``,
    ...reports.flatMap(({ machine, delay }) => (delay ? `For shares, ${machine} is ${delay}` : [])),
    ...(reports.length > 1 && reports.some((one) => one.host)
      ? ['Shares fail over only with a virtual IP: `pileus address set ADDRESS`']
      : []),
  ];
  return { problems, notes };
}
