/** A minimal Debian root file system, for testing an installation as on a new machine. */
import { hash } from 'node:crypto';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { lockBuildOf } from '../support/build-lock.ts';
import { type RunOptions, type RunResult, root, run, runOk } from '../support/cloud.ts';

/** Cached for each list of packages, because building it takes a minute or more. */
function emptyRoot(release: string, packages: readonly string[]): string {
  const digest = hash('sha256', packages.join()).slice(0, 12);
  return join(root, '.cache', `debian-${release}-${digest}.tar`);
}

export class DebianRoot {
  readonly folder: string;

  private constructor(folder: string) {
    this.folder = folder;
  }

  /** `packages` are installed in addition to the base system. */
  static async make(
    folder: string,
    packages: readonly string[] = [],
    release = 'bookworm',
  ): Promise<DebianRoot> {
    const archive = emptyRoot(release, packages);
    using _lock = await lockBuildOf(archive);
    if (!fs.existsSync(archive)) {
      const draft = `${archive}.new`;
      const options = [
        '--verbose',
        '--variant=minbase',
        '--format=tar',
        '--dpkgopt=force-unsafe-io',
        ...(packages.length === 0 ? [] : [`--include=${packages.join(',')}`]),
      ];
      const mirror = 'http://deb.debian.org/debian';
      await runOk('mmdebstrap', [...options, release, draft, mirror], { timeoutMs: 1_800_000 });
      fs.renameSync(draft, archive);
    }
    fs.mkdirSync(folder, { recursive: true });
    await runOk('tar', ['xf', archive, '-C', folder, '--exclude=./dev/*']);
    return new DebianRoot(folder);
  }

  /** Shares apt's downloads with earlier and later systems. */
  async withPackages<T>(install: () => Promise<T>): Promise<T> {
    const kept = join(root, '.cache/archives');
    const here = this.path('var/cache/apt/archives');
    fs.mkdirSync(kept, { recursive: true });
    copyPackages(kept, here);
    // A test's system need not survive a loss of power.
    fs.writeFileSync(this.path('etc/dpkg/dpkg.cfg.d/unsafe-io'), 'force-unsafe-io\n');
    try {
      return await install();
    } finally {
      copyPackages(here, kept);
    }
  }

  /** Gives it this machine's name resolution and trusted CAs. */
  connect(): Record<string, string> {
    fs.copyFileSync('/etc/resolv.conf', this.path('etc/resolv.conf'));
    const trusted = process.env.NODE_EXTRA_CA_CERTS;
    if (trusted === undefined) return {};
    fs.copyFileSync(trusted, this.path('etc/trusted.pem'));
    const names = ['NODE_EXTRA_CA_CERTS', 'SSL_CERT_FILE', 'PIP_CERT', 'REQUESTS_CA_BUNDLE'];
    return Object.fromEntries(names.map((name) => [name, '/etc/trusted.pem']));
  }

  path(...parts: string[]): string {
    return join(this.folder, ...parts);
  }

  /** Runs a program in a chroot, which shares this machine's processes, devices and network. */
  run(command: string, args: readonly string[], options: RunOptions = {}): Promise<RunResult> {
    // `/` must be a mount point for programs that change mount propagation.
    const enter = `mount --bind "$0" "$0" && mount -t proc proc "$0/proc"
      mount --rbind /dev "$0/dev" && mount --rbind /sys "$0/sys" && exec chroot "$0" "$@"`;
    const words = ['--mount', '--propagation', 'private', 'sh', '-ec', enter, this.folder];
    return run('unshare', [...words, command, ...args], options);
  }

  async runOk(command: string, ...args: string[]): Promise<string> {
    const ran = await this.run(command, args);
    if (ran.code !== 0)
      throw new Error(`${command} ${args.join(' ')}: ${ran.code}\n${ran.stdout}\n${ran.stderr}`);
    return ran.stdout;
  }
}

function copyPackages(from: string, to: string): void {
  for (const name of fs.readdirSync(from)) {
    if (!name.endsWith('.deb') || fs.existsSync(join(to, name))) continue;
    // Renamed into place, because another test may read it meanwhile.
    fs.copyFileSync(join(from, name), join(to, `${name}.new`));
    fs.renameSync(join(to, `${name}.new`), join(to, name));
  }
}
