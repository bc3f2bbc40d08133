/** `pileus failover …` and `pileus recover`: which member runs the control plane. */

import { Command } from 'commander';
import type { FailoverStatus, RecoverReport } from '#failover/call-table';
import { advice } from '#membership/advice/advice';
import type { Repeatable } from '#membership/call-types';
import { call } from '#server/operator/client';
import { keepLayout } from '../../error-lines.ts';
import { runnable } from '../../hints.ts';
import { cloudCommand, folderOf, groupCommand, type OutputOptions, print } from '../options.ts';
import { renderTable } from '../table.ts';

type Options = OutputOptions & {
  readonly to?: string;
  readonly acceptLoss?: boolean;
};

export function failoverCommand(): Command {
  const status = cloudCommand(
    'status',
    'show the controller, the database replicas, and whether failover is armed',
  ).action(async (options: Options) => {
    const status = await call(folderOf(options), 'failover-status');
    print(options.json === true ? status : renderStatus(status));
  });
  const switchover = cloudCommand(
    'switchover',
    'move the control plane to another member, without loss',
  )
    .option('--to <member>', 'the new controller (default: any member that is ready)')
    .action(async (options: Options) => {
      const after = await call(folderOf(options), 'failover-switchover', { to: options.to });
      print(options.json === true ? after : renderController(after));
    });
  const install = new Command('install')
    .description(
      'install PostgreSQL, Patroni and etcd now, for a member that will run offline or as an ordinary user',
    )
    .action(async () => {
      // The Debian package disables automatic installs, but this command is an explicit request.
      delete process.env.PILEUS_INSTALLS;
      const { installMemberPrograms } = await import('#failover/managed/install');
      const { postgres } = await installMemberPrograms();
      print(`PostgreSQL ${postgres.major}, Patroni and etcd are installed.`);
    });
  return groupCommand('failover', "inspect and move a cluster's control plane", [
    status,
    switchover,
    install,
  ]);
}

export function recoverCommand(): Command {
  return cloudCommand(
    'recover',
    'take over from a failed controller, or continue after a loss of machines and disks',
  )
    .option(
      '--accept-loss',
      'remove the machines and devices that are down for good, and continue with the data that is left',
    )
    .action(async (options: Options) => {
      const report = await call(folderOf(options), 'failover-recover', {
        acceptLoss: options.acceptLoss,
      }).catch(keepLayout);
      print(options.json === true ? report : runnable(renderRecovery(report)));
    });
}

const databases = {
  sqlite: 'SQLite, replicated to the ring',
  managed: 'PostgreSQL, run by Pileus',
  external: 'PostgreSQL at state.url',
};

function renderStatus({
  database,
  controller,
  serving,
  term,
  automatic,
  replicas,
  pending,
}: FailoverStatus): string {
  const armed = automatic ? 'automatic' : 'not armed: it needs a quorum without the controller';
  const rows = replicas.map(({ name, role, state, lagBytes }) => [
    name,
    role,
    state,
    lagBytes === undefined ? '' : `${lagBytes} B`,
  ]);
  return [
    `Controller  ${controller === null ? 'none' : `${controller} (term ${term}${serving ? '' : ', starting'})`}`,
    `Database    ${databases[database]}`,
    `Failover    ${armed}`,
    ...pending.map((line) => `Pending     ${line}`),
    ...(rows.length === 0 ? [] : ['', renderTable(['member', 'role', 'state', 'lag'], rows)]),
  ].join('\n');
}

function renderController({
  controller,
  term,
  changed,
}: Pick<FailoverStatus, 'controller' | 'term'> & Repeatable): string {
  const already = changed === false ? ' It was already, so nothing was changed.' : '';
  return `${controller} is the controller (term ${term}).${already}`;
}

function renderRecovery(report: RecoverReport): string {
  const { term, removedMembers, removedDevices = [], losses, changed } = report;
  // A cloud without members has no terms.
  const hasMembers = term > 0;
  if (changed === false)
    return hasMembers
      ? renderController(report)
      : 'There is nothing to recover, so nothing was changed.';
  const removed = [...removedMembers, ...removedDevices];
  const replacement =
    removedMembers.length > 0
      ? `To add a machine, ${advice('add-member', {})}.`
      : `To add a disk, ${advice('add-disk', { there: '' })}.`;
  return [
    hasMembers ? renderController(report) : 'Every partition has a quorum again.',
    ...(losses.length === 0
      ? ['No acknowledged change was lost.']
      : ['Lost:', ...losses.map((line) => `  ${line}`)]),
    ...(removed.length === 0
      ? []
      : [
          `Removed ${removed.join(', ')}. Erase their data before you use them again.`,
          replacement,
        ]),
  ].join('\n');
}
