/** `pileus address …`: the cluster's virtual IP. */
import { Command } from 'commander';
import type { AddressReport } from '#failover/call-table';
import { call } from '#server/operator/client';
import {
  cloudCommand,
  dataOption,
  folderOf,
  groupCommand,
  jsonOption,
  type OutputOptions,
  print,
} from '../options.ts';

interface Options extends OutputOptions {
  readonly name?: string;
  readonly external?: boolean;
}

export function addressCommand(): Command {
  const set = new Command('set')
    .description('give the cluster an address that fails over, and publish it in the catalog')
    .argument('<address>', "an unused IPv4 address of the members' network, or a DNS name")
    .option('--name <name>', 'the DNS name of that virtual IP, to publish instead of it')
    .option('--external', 'the IP address belongs to your load balancer: only publish it')
    .addOption(dataOption())
    .addOption(jsonOption())
    .action(async (address: string, { data, json, ...rest }: Options) => {
      const report = await call(folderOf({ data }), 'address-set', { address, ...rest });
      print(json === true ? report : render(report));
    });
  const show = cloudCommand('show', 'show the shared address, and the member that holds it').action(
    async (options: Options) => {
      const report = await call(folderOf(options), 'address-show');
      print(options.json === true ? report : render(report));
    },
  );
  const unset = new Command('unset')
    .description('remove the shared address; each member then publishes its own')
    .addOption(dataOption())
    .action(async (options: Options) => {
      await call(folderOf(options), 'address-unset');
      print('The cluster has no shared address now.');
    });
  return groupCommand('address', "manage a cluster's shared address", [set, show, unset]);
}

function render({ address, virtualIp, heldBy }: AddressReport): string {
  const published =
    address === null
      ? 'The cluster has no shared address: each member publishes its own.'
      : `Clients reach the cluster at ${address}. The catalog, openrc and clouds.yaml name it.`;
  if (virtualIp === null) return published;
  return `${published}\nThe virtual IP ${virtualIp} is on ${heldBy.join(' and ') || 'no member'}.`;
}
