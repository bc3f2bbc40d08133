/** The systemd unit that repeats a mount at boot. The export's secret is in a file of its own. */
import * as fs from 'node:fs';
import { dirname, join } from 'node:path';
import { Failure } from '#common/failure';
import { ifThere } from '#common/if-there';
import { gatewaysOf } from '#common/mounts/export-address';
import { launcherPath } from '#common/system/environment';
import { runTool } from '#common/system/tools';
import { type MountOptions, type MountPoint, type MountRecord, readRecord } from './mount-point.ts';
import { isSystemdRunning, neededUnits, quoted } from './systemd.ts';

export class BootUnit {
  readonly name: string;
  private readonly path: string;
  private readonly recordPath: string;

  constructor({ name }: MountPoint) {
    this.name = `pileus-mount-${name}.service`;
    this.path = join('/etc/systemd/system', this.name);
    this.recordPath = join('/etc/pileus-mounts', name);
  }

  get record(): MountRecord | undefined {
    return readRecord(this.recordPath);
  }

  async install(record: MountRecord, how: MountOptions): Promise<void> {
    if (!fs.existsSync(dirname(this.path)))
      throw new Failure('missing', 'tool-missing', 'This host has no systemd. Omit --boot');
    fs.mkdirSync(dirname(this.recordPath), { recursive: true, mode: 0o700 });
    this.save(record);
    fs.writeFileSync(this.path, this.textOf(record, how), { flush: true });
    await runTool(['systemctl', 'enable', this.name]);
  }

  /** An installed unit uses the record's addresses from its next start on. */
  readdress(record: MountRecord): void {
    const known = this.record;
    if (known !== undefined && gatewaysOf(known).join() !== gatewaysOf(record).join())
      this.save(record);
  }

  /** Whether a command's input is this unit's record, so that the unit is running it. */
  isInput(text: string): boolean {
    return text === ifThere(() => fs.readFileSync(this.recordPath, 'utf8'));
  }

  /**
   * Only a started unit is stopped at shutdown. The unit's own commands take the mount point's
   * lock.
   */
  async start(): Promise<void> {
    if (isSystemdRunning()) await runTool(['systemctl', 'start', this.name]);
  }

  async remove(): Promise<void> {
    if (fs.existsSync(this.path)) {
      const now = isSystemdRunning() ? ['--now'] : [];
      await runTool(['systemctl', 'disable', ...now, this.name]);
      fs.rmSync(this.path);
    }
    fs.rmSync(this.recordPath, { force: true });
  }

  private save(record: MountRecord): void {
    const draft = `${this.recordPath}.new`;
    fs.writeFileSync(draft, JSON.stringify(record), { mode: 0o600, flush: true });
    fs.renameSync(draft, this.recordPath);
  }

  private textOf({ folder, readOnly }: MountRecord, how: MountOptions): string {
    const flags = [
      ...(readOnly ? ['--read-only'] : []),
      ...(how.partition === undefined ? [] : [`--partition=${how.partition}`]),
      ...(how.options === undefined ? [] : [`--options=${how.options}`]),
      ...(how.kernelNbd === true ? ['--kernel-nbd'] : []),
    ];
    const command = (...words: string[]) =>
      [launcherPath, 'volume', ...words].map(quoted).join(' ');
    return `[Unit]
Description=Pileus volume on ${quoted(folder)}
After=${neededUnits.join(' ')}
Wants=network-online.target
RequiresMountsFor=${quoted(dirname(folder))}
StartLimitIntervalSec=0

[Service]
Type=oneshot
RemainAfterExit=yes
StandardInput=file:${this.recordPath}
ExecStart=${command('mount', '-', folder, ...flags)}
ExecStop=${command('unmount', folder, '--keep')}
Restart=on-failure
RestartSec=5

[Install]
WantedBy=multi-user.target
`;
  }
}
