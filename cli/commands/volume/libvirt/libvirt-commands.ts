/** The commands of `pileus volume` for a KVM host. Their code loads when one of them runs. */
import { text } from 'node:stream/consumers';
import { Command } from 'commander';
import { dataOption, groupCommand } from '../../options.ts';

export const libvirtCommands = (): Command[] => [
  hookCommand(),
  new Command('plug')
    .description('give a volume to a libvirt guest of this host, running or not')
    .argument('<volume>', 'id or name')
    .argument('<guest>', "the domain's name")
    .option('--replace <disk>', 'put it in the place of this disk, such as vda, whose file stays')
    .action(async (volume, guest, how) =>
      (await import('./plug.ts')).plugVolume(volume, guest, how),
    ),
  new Command('unplug')
    .description('remove a volume from a libvirt guest of this host')
    .argument('<volume>', 'id or name')
    .argument('<guest>', "the domain's name")
    .action(async (volume, guest) => (await import('./plug.ts')).unplugVolume(volume, guest)),
  new Command('take')
    .description('take volumes from another KVM host, before their guest starts on this one')
    .argument('<volumes...>', 'ids or names')
    .option('--force', 'also from a host that is connected, whose I/O then fails')
    .action(async (volumes, how) => (await import('./plug.ts')).takeVolumes(volumes, how)),
];

const hookCommand = (): Command =>
  groupCommand('hook', "let this KVM host take and return its guests' volumes by itself", [
    new Command('install')
      .description("install libvirt's hook, with a login to the project of the loaded openrc")
      .option('--rotate', 'replace the stored login, while the guests keep running')
      .addOption(dataOption())
      .action(async (options) => (await import('./install-hook.ts')).installHook(options)),
    new Command('uninstall')
      .description('remove the hook and its stored login')
      .action(async () => (await import('./install-hook.ts')).uninstallHook()),
    new Command('run')
      .description("what libvirt calls, with the guest's XML on standard input")
      .argument('<guest>', "the domain's name")
      .argument('<event>', 'migrate, prepare, started or release')
      .action(async (guest, event) =>
        (await import('./run-hook.ts')).runHook(guest, event, await text(process.stdin)),
      ),
  ]);
