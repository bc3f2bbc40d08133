/** `pileus node …`: members and storage nodes. */

import { Command } from 'commander';
import { isFailure } from '#common/failure';
import { commandName } from '#common/system/environment';
import { advice } from '#membership/advice/advice';
import type { NodeListEntry } from '#membership/call-table';
import type { DataFolder } from '#membership/folder/data-folder';
import { portBaseMax } from '#membership/ports';
import { call } from '#server/operator/client';
import { runnable } from '../hints.ts';
import { pollController } from '../poll-controller.ts';
import { waitFor } from '../wait.ts';
import { forceOption } from './disks/risk-options.ts';
import { followRemoval } from './members/ca.ts';
import {
  cloudCommand,
  type DataOptions,
  dataOption,
  folderOf,
  groupCommand,
  integerArgument,
  type OutputOptions,
  print,
  regionOption,
} from './options.ts';
import { passText } from './ring/ring-text.ts';
import { renderTable } from './table.ts';

export function nodeCommand(): Command {
  const add = new Command('add')
    .description('print a join token for a new storage node; it is valid once, for an hour')
    .argument('<name>', 'letters, digits and dashes')
    .requiredOption(
      '--zone <n>',
      'zone number; use the same zone for machines that can fail together',
      integerArgument(0, 65_535),
    )
    .addOption(regionOption('1'))
    .addOption(dataOption())
    .action(async (name: string, options: DataOptions & { zone: number; region?: number }) => {
      const { token } = await call(folderOf(options), 'node-add', {
        name,
        zone: options.zone,
        region: options.region,
      });
      print(
        `On the other machine:\n\n${commandName} join ${token} --host ITS_ADDRESS --data /srv/pileus`,
      );
    });
  const list = cloudCommand(
    'list',
    'list members and storage nodes, and whether they are connected',
  ).action(async (options: OutputOptions) => {
    const nodes = await call(folderOf(options), 'node-list');
    if (options.json === true) return print(nodes);
    // A single machine is no member yet.
    const own = nodes.length > 0 ? [] : (await call(folderOf(options), 'status')).machines;
    const rows = own.map(({ name, address, devices, state, controller, kind }) => [
      ...[name, address, devices.join(','), controller ? 'controller' : kind, '-', state],
    ]);
    const headings = ['name', 'address', 'devices', 'role', 'version', 'state'];
    print(renderTable(headings, [...rows, ...nodes.map(cellsOf)]));
  });
  const remove = new Command('remove')
    .description(
      "remove a member, dead or alive, and replace the CA, the administrator's credentials and the metrics token, which it knew; or a storage node that has no devices in the ring",
    )
    .argument('<name>')
    .addOption(forceOption())
    .option(
      '--keep-secrets',
      "replace none of them, because the member's disks are erased or destroyed",
    )
    .addOption(dataOption())
    .action(removeNode);
  const mayStop = new Command('may-stop')
    .description(
      'exit with 0 if the node can stop without loss of quorum; otherwise print the reason',
    )
    .argument('<name>')
    .addOption(dataOption())
    .action(async (name: string, options: DataOptions) => {
      await call(folderOf(options), 'node-may-stop', { name });
      print(`${name} may be stopped.`);
    });
  const find = cloudCommand(
    'find',
    'tell this member the new address of another; it learns the rest from that one',
  )
    .argument('<address>', "the other member's IP address or host name")
    .option(
      '--port-base <n>',
      'its first port, if that has changed too',
      integerArgument(1024, portBaseMax),
    )
    .action(async (host: string, options: OutputOptions & { portBase?: number }) => {
      const { portBase } = options;
      const { name } = await call(folderOf(options), 'member-find', { host, portBase });
      print(options.json === true ? { name, host } : `Found member ${name} at ${host}.`);
    });
  const trust = cloudCommand(
    'trust',
    'let a member vote and serve without the members that could tell whether it was restored from a snapshot',
  )
    .argument('<name>')
    .action(async (name: string, options: OutputOptions) => {
      const trusted = await call(folderOf(options), 'member-trust', { name });
      print(options.json === true ? trusted : `${name} has its vote again.`);
    });
  return groupCommand('node', 'manage members and storage nodes', [
    add,
    list,
    find,
    remove,
    mayStop,
    trust,
  ]);
}

interface RemoveOptions extends DataOptions {
  readonly force?: boolean;
  readonly keepSecrets?: boolean;
}

async function removeNode(name: string, options: RemoveOptions): Promise<void> {
  const folder = folderOf(options);
  const nodes = await call(folder, 'node-list');
  const wasMember = nodes.some((node) => node.name === name && node.member !== undefined);
  const request = { name, force: options.force, keepSecrets: options.keepSecrets };
  const { draining, replicas, lowers, replacesSecrets } = await call(
    folder,
    'node-remove',
    request,
  );
  const isStillMember = draining !== true || (await waitUntilRemoved(folder, name));
  print(`Removed ${name}.`);
  if (lowers !== undefined) print(`Warning: until another machine joins, ${lowers}.`);
  if (replicas !== undefined)
    print(`The remaining devices hold only ${replicas} replicas until another machine joins.`);
  if (replacesSecrets === true) {
    print(
      `Replacing the CA, the administrator's credentials and the metrics token, which ${name} knew.`,
    );
    if (isStillMember) await followRemoval(folder);
    else print(`To see the progress, run \`${commandName} ca show\` on a member.`);
  } else if (wasMember)
    print(runnable(`${name} is no longer a member, but ${advice('rotate-ca', {})}.`));
}

/** False if the removed node was this machine. The controller continues if this is interrupted. */
async function waitUntilRemoved(folder: DataFolder, name: string): Promise<boolean> {
  try {
    await waitFor(500, async (line) => {
      const nodes = await pollController(folder, 'node-list');
      if (!nodes.some((node) => node.name === name)) return true;
      const status = await pollController(folder, 'ring-status');
      const { moved_bytes: done, planned_bytes } = status;
      const total = Math.max(done, planned_bytes);
      line.show({ what: `Draining ${name}${passText(status)}:`, done, total, unit: 'bytes' });
      return false;
    });
    return true;
  } catch (error) {
    if (!isFailure(error) || error.code !== 'member-removed') throw error;
    return false;
  }
}

function cellsOf(node: NodeListEntry): string[] {
  const { member = 'storage', maintenance, name, host, port, devices, since, epoch } = node;
  const here = since === null ? 'unreachable' : `here since ${since}, epoch ${epoch}`;
  return [
    name,
    `${host}:${port}`,
    devices.join(',') || '-',
    member === 'active' ? 'member' : member,
    node.version ?? '-',
    (node.refused ?? here) + (maintenance === undefined ? '' : `, maintenance: ${maintenance}`),
  ];
}
