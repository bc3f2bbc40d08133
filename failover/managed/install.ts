/** Installs PostgreSQL, Patroni and etcd with apt, and disables the packages' own services. */

import * as fs from 'node:fs';
import { dirname } from 'node:path';
import { Failure, isFailure, messageOf } from '#common/failure';
import { distribution } from '#common/system/distribution';
import { installPackages, isInstalled, mayInstall, packagesFor } from '#common/system/packages';
import { runTool, type ToolOptions } from '#common/system/tools';
import {
  etcdMin,
  type FailoverPrograms,
  findEtcd,
  findPatroni,
  findPrograms,
  isUsableEtcd,
  listPostgres,
  type ProgramVersion,
  patroniMajorMin,
  patroniWheel,
  patroniWheelFolder,
  python,
} from './programs.ts';

type InstalledPrograms = Awaited<ReturnType<typeof findPrograms>>;

/**
 * Where pyOpenSSL is installed, the client uses that library, and then cannot connect without
 * `idna`.
 */
export const etcdClientPackages = ['python3-etcd', 'python3-idna'];
const wheelPackages = [
  'pip',
  'psycopg2',
  'click',
  'dateutil',
  'prettytable',
  'psutil',
  'urllib3',
  'yaml',
].map((name) => `python3-${name}`);
const services: Readonly<Record<string, string>> = { 'etcd-server': 'etcd', patroni: 'patroni' };
const etcdName = `etcd ${etcdMin.major}.${etcdMin.minor} or later`;
const oldEtcd = `lacks ${etcdName} for failover, and its package etcd-server is older. Install the program etcd of a newer release there, in /usr/local/bin`;
const noMainCluster = '/etc/postgresql-common/createcluster.d/pileus.conf';

const run = (command: readonly string[], options?: ToolOptions): Promise<string> =>
  runTool(command, { inheritsEnvironment: true, timeoutMs: 300_000, ...options });

export async function ensurePrograms(
  major?: number,
  signal?: AbortSignal,
): Promise<FailoverPrograms> {
  let installed = await findPrograms(major);
  if (installed.etcd === undefined && (await isEtcdPackageOld()))
    throw new Failure('missing', 'packages-missing', `This machine ${oldEtcd}`);
  if (Object.values(installed).includes(undefined) && mayInstall()) {
    await install(installed, major, signal);
    installed = await findPrograms(major);
  }
  const { postgres, patroni, etcd } = installed;
  if (postgres && patroni && etcd) return { postgres, patroni, etcd };
  throw new Failure(
    'missing',
    'packages-missing',
    `This machine ${describeMissing(installed, major)}`,
  );
}

/** Installs all the programs that a member would otherwise install on first use. */
export async function installMemberPrograms(): Promise<FailoverPrograms> {
  if (mayInstall()) await installStopped(packagesFor.address, undefined);
  return ensurePrograms();
}

/**
 * The input of `checkPrograms`. `postgresql` lists the major versions that this machine has or can
 * install, and is empty if they are unknown.
 */
export async function describeFailoverPrograms(): Promise<{
  postgresql: string;
  failoverLacks: string;
}> {
  const majors = (await listPostgres()).map(({ major }) => major);
  if ((await findEtcd()) === undefined && (await isEtcdPackageOld()))
    return { postgresql: majors.join(), failoverLacks: oldEtcd };
  if (mayInstall()) {
    if (majors.length === 0) majors.push((await candidateOf('postgresql')).major);
    return { postgresql: majors.filter(Boolean).join(), failoverLacks: '' };
  }
  const installed = await findPrograms();
  return {
    postgresql: majors.join(),
    failoverLacks: Object.values(installed).includes(undefined) ? describeMissing(installed) : '',
  };
}

function describeMissing({ postgres, patroni, etcd }: InstalledPrograms, major?: number): string {
  const names = [
    postgres ? [] : `PostgreSQL ${major ?? 'server'}`,
    patroni ? [] : `Patroni ${patroniMajorMin} or later (older versions can lose commits)`,
    etcd ? [] : etcdName,
  ].flat();
  const remedy =
    distribution.installer === 'apt'
      ? `Run there as root: pileus failover install`
      : 'Install them there, with the etcd support of Patroni';
  return `lacks programs for failover: ${names.join(', ')}. ${remedy}`;
}

/** The version that apt would install; 0.0 if apt knows no version. */
async function candidateOf(name: string): Promise<ProgramVersion> {
  const stdout = await run(['apt-cache', 'policy', name], { env: { LC_ALL: 'C' } });
  const [, major = 0, minor = 0] = /Candidate: (\d+)(?:\.(\d+))?/.exec(stdout) ?? [];
  return { major: Number(major), minor: Number(minor) };
}

async function isEtcdPackageOld(): Promise<boolean> {
  if (distribution.installer !== 'apt') return false;
  const candidate = await candidateOf('etcd-server');
  return candidate.major > 0 && !isUsableEtcd(candidate);
}

async function install(
  installed: InstalledPrograms,
  major: number | undefined,
  signal: AbortSignal | undefined,
): Promise<void> {
  if (installed.etcd === undefined) await installStopped(['etcd-server'], signal);
  if (installed.postgres === undefined) {
    fs.mkdirSync(dirname(noMainCluster), { recursive: true });
    fs.writeFileSync(noMainCluster, 'create_main_cluster = false\n');
    await installStopped(
      [major === undefined ? 'postgresql' : `postgresql-${major}`],
      signal,
    ).finally(() => fs.rmSync(noMainCluster, { force: true }));
  }
  if (installed.patroni !== undefined) return;
  if ((await candidateOf('patroni')).major >= patroniMajorMin)
    await installStopped(['patroni', ...etcdClientPackages], signal);
  if ((await findPatroni()) !== undefined) return;
  await installStopped([...wheelPackages, ...etcdClientPackages], signal);
  await installWheel(signal);
}

/** Services of packages that were installed before are left alone. */
async function installStopped(
  packages: readonly string[],
  signal: AbortSignal | undefined,
): Promise<void> {
  const missing = packages.filter((name) => !isInstalled(name));
  if (missing.length > 0) await installPackages(missing, signal);
  for (const service of missing.flatMap((name) => services[name] ?? [])) {
    if (fs.existsSync('/run/systemd/system')) await run(['systemctl', 'disable', '--now', service]);
    else if (fs.existsSync(`/etc/init.d/${service}`)) {
      await run(['/usr/sbin/invoke-rc.d', service, 'stop']);
      await run(['/usr/sbin/update-rc.d', service, 'disable']);
    }
  }
}

async function installWheel(signal: AbortSignal | undefined): Promise<void> {
  fs.mkdirSync(dirname(patroniWheelFolder), { recursive: true });
  fs.chmodSync(dirname(patroniWheelFolder), 0o755);
  const draft = fs.mkdtempSync(`${patroniWheelFolder}.`);
  try {
    const requirements = `${draft}/requirements.txt`;
    fs.writeFileSync(
      requirements,
      `patroni==${patroniWheel.version} --hash=sha256:${patroniWheel.sha256}\n`,
    );
    const options = [
      '--quiet',
      '--no-deps',
      '--require-hashes',
      '--only-binary=:all:',
      '--retries=2',
    ];
    await run([python, '-m', 'pip', 'install', ...options, '--target', draft, '-r', requirements], {
      cwd: '/',
      signal,
    });
    await run(['chmod', '-R', 'a+rX', draft]);
    await run(['sync', '--file-system', draft]);
    // Another member on this machine may have installed Patroni meanwhile.
    if (!fs.existsSync(patroniWheelFolder)) fs.renameSync(draft, patroniWheelFolder);
  } catch (error) {
    const output = (isFailure(error) && error.facts.stderr) || messageOf(error);
    const reason = String(output).trim().split('\n').at(-1);
    throw new Failure(
      'unreachable',
      'packages-failed',
      `Cannot install Patroni ${patroniWheel.version} with pip (${reason}). With access to PyPI, run: pileus failover install`,
      { cause: error },
    );
  } finally {
    fs.rmSync(draft, { recursive: true, force: true });
  }
}
