/** `pileus volume mount` and `unmount`. */
import { Command } from 'commander';
import { dataOption, integerArgument } from '../../options.ts';

const actions = () => import('./mount-actions.ts');

export function mountCommands(): Command[] {
  return [
    new Command('mount')
      .description('mount the file system of a volume on this host; an empty volume gets ext4')
      .argument('<volume>', "id or name, an export's nbd:// address, or - to read that from input")
      .argument('<dir>', 'the mount point')
      .option('--snapshot <snapshot>', 'mount this snapshot, read-only')
      .option('--read-only', 'for the address of a read-only export')
      .option('--partition <n>', 'mount this partition of the volume', integerArgument(1, 256))
      .option('--options <list>', 'further options for mount(8), after nodev,nosuid')
      .option('--force', 'take the volume from the host that holds it, whose writes then fail')
      .option('--boot', 'also install a systemd unit that mounts it at boot')
      .option('--kernel-nbd', "use the kernel's nbd driver and nbd-client instead of FUSE")
      .addOption(dataOption())
      .action(async (volume, dir, how) => (await actions()).mountVolume(volume, dir, how)),
    new Command('unmount')
      .description('unmount a volume, and remove the export and the unit that its mount made')
      .argument('<dir>', 'the mount point')
      .option('--force', 'cut it off although it is in use or unreachable; unsynced data is lost')
      .option('--keep', 'keep the export and the unit')
      .action(async (dir, how) => (await actions()).unmountVolume(dir, how)),
  ];
}
