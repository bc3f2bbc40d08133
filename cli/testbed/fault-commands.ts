/** The commands of `pileus testbed` that inject faults into a simulated cluster of members. */
import { Command, InvalidArgumentError, Option } from 'commander';
import { loadFromCheckout } from '../checkout.ts';
import { durationArgument, integerArgument, jsonOption } from '../commands/options.ts';
import type { FaultAction } from './fault-actions.ts';
import { type FaultKind, faultKinds } from './fault-kinds.ts';

export interface StormOptions {
  readonly minutes: number;
  readonly seed: number;
  readonly faults?: readonly FaultKind[];
  readonly json?: boolean;
}

interface Storm {
  storm(folder: string, options: StormOptions): Promise<void>;
  check(file: string, options: Pick<StormOptions, 'json'>): Promise<boolean>;
}

const loadStorm = (name: string) =>
  loadFromCheckout<Storm>(`testbed ${name}`, 'test/storm/storm-actions.ts');

export function faultCommands(): Command[] {
  const offset = (name: string, other: string) =>
    new Option(`--${name} <duration>`, `how far ${name} of the true time, such as 8d or 90s`)
      .argParser(durationArgument)
      .conflicts(other);
  const link = (action: 'cut' | 'delay', about: string) =>
    faultCommand(action, about)
      .argument('<from>', 'a machine, or `clients` for this one')
      .argument('<to>', 'another machine')
      .option('--one-way', 'only the packets from the first to the second');
  return [
    faultCommand('pause', "stop a machine's processes, as when a VM freezes").argument('<machine>'),
    faultCommand('isolate', 'cut a machine off from the other members')
      .argument('<machine>')
      .option('--clients', 'and from clients'),
    link('cut', 'drop the packets of one link'),
    link('delay', 'hold the packets of one link, and deliver them when it is healed'),
    faultCommand('clock', "make a machine's clock jump")
      .argument('<machine>')
      .addOption(offset('ahead', 'behind'))
      .addOption(offset('behind', 'ahead'))
      .option('--at-boot', "cut the machine's power, and boot it with that clock"),
    faultCommand('snapshot', "copy a machine's disks").argument('<machine>'),
    faultCommand('rollback', 'boot a machine from its snapshot').argument('<machine>'),
    faultCommand('faults', 'list the faults that are in effect'),
    faultCommand('heal', 'end all faults, and start the machines that are off').argument(
      '[machine]',
      'only the faults of this machine',
    ),
    new Command('storm')
      .description('inject random faults under load, and check what the clients saw')
      .argument('<folder>', 'a cluster of three or more members')
      .option('--minutes <n>', 'for how long new faults begin', integerArgument(1, 240), 5)
      .option('--seed <n>', 'chooses the faults', integerArgument(0, 2 ** 32 - 1), 1)
      .option('--faults <kinds>', `only some of ${faultKinds.join(', ')}`, kindsArgument)
      .addOption(jsonOption())
      .action(async (folder: string, options: StormOptions) =>
        (await loadStorm('storm')).storm(folder, options),
      ),
    new Command('check')
      .description("check a storm's saved history again")
      .argument('<history>', 'the file history.jsonl that the storm printed')
      .addOption(jsonOption())
      .action(async (file: string, options: { json?: boolean }) => {
        await (await loadStorm('check')).check(file, options);
      }),
  ];
}

function faultCommand(action: FaultAction, about: string): Command {
  const command = new Command(action).description(about).argument('<folder>');
  return command.addOption(jsonOption()).action(async () => {
    const { runFaultAction } = await import('./fault-actions.ts');
    await runFaultAction(action, command.args, command.opts());
  });
}

function kindsArgument(text: string): FaultKind[] {
  return text.split(',').map((name) => {
    const kind = faultKinds.find((one) => one === name);
    if (kind !== undefined) return kind;
    throw new InvalidArgumentError(`expected some of ${faultKinds.join(',')}.`);
  });
}
