/** Installs missing system packages when running as root on Debian or Ubuntu. Otherwise the error says what to install. */
import { execFile, spawnSync } from 'node:child_process';
import * as fs from 'node:fs';
import { promisify } from 'node:util';
import { Failure } from '#common/failure';
import { distribution, type Feature, hasPrograms } from '#common/system/distribution';
import { withBackports } from './backports.ts';

export const packagesFor = distribution.packages;

/** The launcher sets the variable for our Debian package, whose dependencies are the administrator's choice. */
const leavesPackages = (): boolean =>
  process.env.PILEUS_INSTALLS === 'no' || distribution.installer !== 'apt';

export const mayInstall = (): boolean => process.getuid?.() === 0 && !leavesPackages();

export function isInstalled(name: string): boolean {
  const answer = spawnSync('dpkg-query', ['--status', name], { encoding: 'utf8' });
  return answer.stdout?.includes('\nStatus: install ok installed\n') === true;
}

/** Makes sure the packages are there; fails with the command to run when it may not install them itself. */
export function ensurePackages(names: readonly string[], why: string): void {
  if (distribution.installer !== 'apt') return;
  const missing = names.filter((name) => !isInstalled(name));
  if (missing.length === 0) return;
  const command = distribution.install(missing);
  if (!mayInstall()) {
    throw new Failure(
      'missing',
      'packages-missing',
      `Packages for ${why} are missing; as root: ${command}`,
    );
  }
  process.stderr.write(`pileus: installing packages for ${why}: ${missing.join(' ')}\n`);
  const env = { ...process.env, DEBIAN_FRONTEND: 'noninteractive' };
  const run = (args: readonly string[]) =>
    spawnSync('apt-get', ['-qq', ...args], { env, stdio: ['ignore', 2, 2] }).status === 0;
  const wanted = [
    'install',
    '-y',
    '--no-install-recommends',
    '-o',
    'DPkg::Lock::Timeout=600',
    ...withBackports(missing),
  ];
  if (!run(wanted) && !(run(['update']) && run(wanted))) {
    throw new Failure(
      'unreachable',
      'packages-failed',
      `Could not install packages; try: ${command}`,
    );
  }
  const units = unitsOf(missing);
  if (units.length > 0)
    spawnSync('systemctl', ['disable', '--now', ...units], { stdio: ['ignore', 2, 2] });
}

/** These packages start services of their own names, which the cloud does not use: it runs its own daemons. */
const unitsOf = (packages: readonly string[]): string[] =>
  fs.existsSync('/run/systemd/system')
    ? packages.filter((name) =>
        /^(ovn|openvswitch)-|^(tgt|haproxy|suricata|strongswan-starter)$/.test(name),
      )
    : [];

const execFileAsync = promisify(execFile);
const installMsMax = 600_000;

/** apt waits for the lock of its packages, and not for that of its lists: a second `update` at the same time would fail. */
let lastInstall: Promise<unknown> = Promise.resolve();

let coming: { readonly names: readonly string[]; readonly sinceMs: number } | undefined;

/** What is being installed beside the cloud just now, for those who wait for it; undefined when nothing is. */
export function comingPackages(nowMs = performance.now()): string | undefined {
  if (coming === undefined) return undefined;
  const seconds = Math.round((nowMs - coming.sinceMs) / 1000);
  const time = seconds < 120 ? `${seconds} s` : `${Math.round(seconds / 60)} min`;
  return `installing packages (${time} so far): ${coming.names.join(' ')}`;
}

/** Installs in the background of a running cloud. Services of packages that were installed before are left alone. */
export async function installPackages(
  names: readonly string[],
  signal?: AbortSignal,
): Promise<void> {
  if (leavesPackages())
    throw new Failure(
      'missing',
      'packages-missing',
      `Required packages are missing; as root: ${distribution.install(names)}`,
    );
  const mine = { names, sinceMs: performance.now() };
  coming = mine;
  const installing = lastInstall.then(() => install(names, signal));
  // Whoever asked for it hears of a failure; the next one begins in any case.
  lastInstall = Promise.allSettled([installing]);
  try {
    await installing;
  } finally {
    if (coming === mine) coming = undefined;
  }
}

/** With them comes ISA-L, for faster checksums from the next start on. `onOptionalFailure` hears if only that could not be installed. */
export async function installServerPackages(
  onOptionalFailure: (error: unknown) => void,
  signal?: AbortSignal,
): Promise<void> {
  await installPackages(packagesFor.servers, signal);
  await installPackages(packagesFor.checksums, signal).catch(onOptionalFailure);
}

/** Installs the programs of a feature that needs root, on its first use. */
export async function ensureFeature(feature: Feature, title: string): Promise<void> {
  if (process.getuid?.() !== 0)
    throw new Failure('denied', 'needs-root', `${title} need root privileges. Run Pileus as root`);
  if (!hasPrograms(feature)) await installPackages(packagesFor[feature]);
}

async function install(names: readonly string[], signal: AbortSignal | undefined): Promise<void> {
  const env = { ...process.env, DEBIAN_FRONTEND: 'noninteractive' };
  const units = unitsOf(names).filter((name) => !isInstalled(name));
  const options = { env, timeout: installMsMax, ...(signal === undefined ? {} : { signal }) };
  const lock = ['-o', 'DPkg::Lock::Timeout=300'];
  const wanted = [
    '-qq',
    'install',
    '-y',
    '--no-install-recommends',
    ...lock,
    ...withBackports(names),
  ];
  try {
    await execFileAsync('apt-get', wanted, options);
  } catch {
    // A machine that never asked for the lists of packages has none.
    try {
      await execFileAsync('apt-get', ['-qq', 'update'], options);
      await execFileAsync('apt-get', wanted, options);
    } catch (error) {
      const lines = error instanceof Error && 'stderr' in error ? String(error.stderr).trim() : '';
      throw new Failure(
        'unreachable',
        'packages-failed',
        `Could not install packages (${lines.split('\n').at(-1)}); run: ${distribution.install(names)}`,
        { cause: error },
      );
    }
  }
  if (units.length > 0) await execFileAsync('systemctl', ['disable', '--now', ...units], options);
}
