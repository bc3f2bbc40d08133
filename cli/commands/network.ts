/** `pileus network …`: how networks are connected, and whether OVN is in sync. */
import type { Command } from 'commander';
import type { NetworkStatus } from '#core/control/calls/call-results';
import { call } from '#server/operator/client';
import { cloudCommand, folderOf, groupCommand, type OutputOptions, print } from './options.ts';
import { printable } from './printable.ts';

export function networkCommand(): Command {
  const status = cloudCommand(
    'status',
    'show whether Open vSwitch and OVN run, and what was repaired',
  ).action(async (options: OutputOptions) => {
    const status = await call(folderOf(options), 'network-status');
    print(options.json === true ? status : renderNetworks(printable(status)));
    if (status.state === 'missing') process.exitCode = 1;
  });
  return groupCommand('network', 'show the state of networks', [status]);
}

const descriptions: Readonly<Record<NetworkStatus['state'], string>> = {
  ready: 'connected',
  starting: 'being connected',
  off: 'not started yet: the first port or router starts Open vSwitch and OVN',
  missing: 'NOT CONNECTED',
};

export function renderNetworks(status: NetworkStatus): string {
  const lines = [`networks are ${descriptions[status.state]}`];
  if (status.reason !== undefined) lines.push(`  cause:  ${status.reason}`);
  if (status.advice !== undefined) lines.push(`  remedy: ${status.advice}`);
  for (const { host, reason } of status.hosts ?? []) lines.push(`  ! host ${host}: ${reason}`);
  const { drift } = status;
  if (drift === undefined) return lines.join('\n');
  lines.push(`OVN is ${drift.in_sync ? 'in sync' : 'being updated'}`);
  lines.push(
    `rows and rules repaired: ${drift.repaired}${drift.last_repaired_at === null ? '' : ` (last ${drift.last_repaired_at})`}`,
  );
  lines.push(`daemon restarts: ${drift.restarts}`);
  for (const { type, id, reason } of drift.set_aside)
    lines.push(`  ! rejected by OVN: ${type} ${id}: ${reason}`);
  for (const { kind, owner_id, phase, reason, hosts, restarts } of status.functions ?? [])
    lines.push(
      `${kind} ${owner_id}: ${phase} on ${hosts.join(', ') || 'no host'}, ${restarts} restarts${reason === null ? '' : `: ${reason}`}`,
    );
  if (drift.last_error !== null) lines.push(`last error: ${drift.last_error}`);
  return lines.join('\n');
}
