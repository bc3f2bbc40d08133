/**
 * Has systemd end a mount before the cloud and the network. A shutdown stops, in this order:
 *   1. The services that are ordered after the boot unit or the mount, and the boot unit.
 *   2. The unit that systemd derives from the mount table. That unit gives up if the folder is
 *      busy.
 *   3. A unit that runs `pileus volume unmount`, which waits for the folder's other users.
 *   4. The cloud and the network.
 * All files are under `/run`, and last only until then.
 */
import * as fs from 'node:fs';
import { dirname, join } from 'node:path';
import { ifThere } from '#common/if-there';
import { launcherPath } from '#common/system/environment';
import { readProcessFile } from '#common/system/processes';
import { runTool } from '#common/system/tools';
import type { BootUnit } from './boot-unit.ts';
import type { MountPoint } from './mount-point.ts';
import { isSystemdRunning, neededUnits, quoted } from './systemd.ts';

/** Not `/run/systemd/system`, whose existence tells all programs that systemd runs. */
const unitFolder = '/run/systemd/system.control';
const unitNameBytesMax = 255;

export class ShutdownOrder {
  private readonly folder: string;
  private readonly bootUnit: string;
  private readonly name: string;
  private readonly path: string;
  /** Undefined for a very long path, whose unit has a name that only systemd knows. */
  private readonly dropIn: string | undefined;

  constructor({ folder, name }: MountPoint, bootUnit: BootUnit) {
    this.folder = folder;
    this.bootUnit = bootUnit.name;
    this.name = `pileus-unmount-${name}.service`;
    this.path = join(unitFolder, this.name);
    const dropIns = `${escapedPath(folder)}.mount.d`;
    this.dropIn =
      dropIns.length > unitNameBytesMax ? undefined : join(unitFolder, dropIns, 'pileus.conf');
  }

  /** `cloudPid` is the PID of a cloud on this machine, which may run in a login session. */
  async install(cloudPid: number | undefined): Promise<void> {
    if (!fs.existsSync('/etc/systemd/system')) return;
    const needed = [...new Set([...neededUnits, ...unitOf(cloudPid)])].join(' ');
    const unmount = [launcherPath, 'volume', 'unmount', this.folder, '--keep'].map(quoted);
    write(
      this.path,
      `[Unit]
Description=Unmounting of the Pileus volume on ${quoted(this.folder)} at shutdown
After=${needed}
Before=${this.bootUnit}

[Service]
Type=oneshot
RemainAfterExit=yes
ExecStop=-${unmount.join(' ')}
`,
    );
    if (this.dropIn !== undefined)
      write(
        this.dropIn,
        `[Unit]
DefaultDependencies=no
After=${needed} ${this.name}
Before=umount.target ${this.bootUnit}
Conflicts=umount.target
`,
      );
    if (!isSystemdRunning()) return;
    await runTool(['systemctl', 'daemon-reload']);
    // The order is for the stop. A cloud that is still starting must not delay the command.
    await runTool(['systemctl', 'start', '--job-mode=ignore-dependencies', this.name]);
  }

  /** The unit's command takes the mount point's lock, unless nothing is mounted. */
  async remove(): Promise<void> {
    if (!fs.existsSync(this.path)) return;
    if (isSystemdRunning())
      await runTool(['systemctl', 'stop', '--job-mode=ignore-dependencies', this.name]);
    if (this.dropIn !== undefined) {
      const folder = dirname(this.dropIn);
      fs.rmSync(this.dropIn, { force: true });
      if (ifThere(() => fs.readdirSync(folder))?.length === 0) fs.rmdirSync(folder);
    }
    fs.rmSync(this.path);
    if (isSystemdRunning()) await runTool(['systemctl', 'daemon-reload']);
  }
}

function write(path: string, text: string): void {
  fs.mkdirSync(dirname(path), { recursive: true, mode: 0o755 });
  fs.writeFileSync(path, text, { mode: 0o644 });
}

/** The system's service or scope that a process belongs to. */
const unitOf = (pid: number | undefined): string[] =>
  pid === undefined
    ? []
    : (/^(?:0:|\d+:name=systemd):(?:\/[^/\n]+\.slice)+\/([^/\n]+\.(?:service|scope))/m
        .exec(readProcessFile(pid, 'cgroup'))
        ?.slice(1) ?? []);

/** As `systemd-escape --path`. */
const escapedPath = (path: string): string =>
  Buffer.from(path.slice(1))
    .toString('latin1')
    .replace(/^\.|[^\w:./]/g, (one) => `\\x${one.charCodeAt(0).toString(16).padStart(2, '0')}`)
    .replaceAll('/', '-');
