/** Registers all commands. */

import type { Command } from 'commander';
import { backupCommand } from './commands/backup/backup.ts';
import { benchCommand } from './commands/bench.ts';
import { bucketCommand } from './commands/buckets/bucket.ts';
import { migrateCommand } from './commands/buckets/migrate.ts';
import { quotaCommand } from './commands/buckets/quota.ts';
import { completionCommand } from './commands/completion.ts';
import { csiCommand } from './commands/csi.ts';
import { demoCommand } from './commands/demo.ts';
import { diskCommand } from './commands/disks/disk.ts';
import { doctorCommand } from './commands/doctor.ts';
import { downCommand } from './commands/down.ts';
import { hostCommand } from './commands/host.ts';
import { imageCommand } from './commands/image.ts';
import { auditCommand, eventsCommand } from './commands/journal.ts';
import { logsCommand } from './commands/logs.ts';
import { masterKeyCommand } from './commands/master-key.ts';
import { addressCommand } from './commands/members/address.ts';
import { caCommand } from './commands/members/ca.ts';
import { clockCommand } from './commands/members/clock.ts';
import { failoverCommand, recoverCommand } from './commands/members/failover.ts';
import { inviteCommand, joinCommand } from './commands/members/join.ts';
import { maintenanceCommand } from './commands/members/maintenance.ts';
import { restartCommand, upgradeCommand } from './commands/members/upgrade.ts';
import { networkCommand } from './commands/network.ts';
import { nodeCommand } from './commands/node.ts';
import { operationCommand } from './commands/operation.ts';
import { conflictCommand, policyCommand } from './commands/regions/policy.ts';
import { regionCommand } from './commands/regions/region.ts';
import { requestsCommand } from './commands/requests/requests.ts';
import { topCommand } from './commands/requests/top.ts';
import { ringCommand } from './commands/ring/ring.ts';
import { prepareCommand, runCommand } from './commands/run.ts';
import { serverCommand } from './commands/server.ts';
import { settingsCommand } from './commands/settings/settings.ts';
import { tlsCommand } from './commands/settings/tls.ts';
import { simCommand } from './commands/sim.ts';
import { stackCommand } from './commands/stack.ts';
import { statusCommand } from './commands/status.ts';
import { applyCommand, exportCommand } from './commands/tenants.ts';
import { testCommand } from './commands/test.ts';
import { testbedCommand } from './commands/testbed.ts';
import { upCommand } from './commands/up.ts';
import { userCommand } from './commands/users/user.ts';
import { verifyCommand } from './commands/verify.ts';
import { versionCommand } from './commands/version.ts';
import { volumeCommand } from './commands/volume/volume.ts';
import { type CommandGroup, helpCommand, renderHelp } from './help.ts';
import { rootCommand } from './root-command.ts';

const commandGroups = (): CommandGroup[] => [
  {
    title: 'Storage',
    described: [bucketCommand(), volumeCommand(), userCommand(), quotaCommand(), diskCommand()],
    named: [
      applyCommand(),
      exportCommand(),
      verifyCommand(),
      backupCommand(),
      masterKeyCommand(),
      migrateCommand(),
    ],
  },
  {
    title: 'Operation',
    described: [upCommand(), downCommand(), statusCommand(), doctorCommand(), logsCommand()],
    named: [
      ...[tlsCommand(), settingsCommand(), restartCommand(), versionCommand(), auditCommand()],
      ...[requestsCommand(), topCommand(), eventsCommand()],
    ],
  },
  {
    title: 'Cluster',
    named: [
      ...[inviteCommand(), joinCommand(), nodeCommand(), ringCommand(), maintenanceCommand()],
      ...[upgradeCommand(), failoverCommand(), recoverCommand()],
    ],
  },
  { title: 'Regions', named: [regionCommand(), policyCommand(), conflictCommand()] },
  {
    title: 'Compute',
    named: [serverCommand(), imageCommand(), networkCommand(), stackCommand(), hostCommand()],
  },
  {
    title: 'Advanced',
    named: [
      ...[addressCommand(), caCommand(), clockCommand(), operationCommand()],
      ...[csiCommand(), runCommand(), prepareCommand(), completionCommand()],
    ],
  },
  {
    title: 'Developers',
    named: [demoCommand(), benchCommand(), testbedCommand(), testCommand(), simCommand()],
  },
];

export function program(): Command {
  const groups = commandGroups();
  const root = rootCommand().configureHelp({ formatHelp: () => renderHelp(groups, false) });
  for (const { described = [], named = [] } of groups)
    for (const command of [...described, ...named]) root.addCommand(command.exitOverride());
  root.addCommand(helpCommand(root, groups).exitOverride());
  return root;
}
