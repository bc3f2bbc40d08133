/** Installs missing packages as root on Debian or Ubuntu, and otherwise names the command. */

import * as fs from 'node:fs';
import { systemClock } from '../clock.ts';
import { findIsalCrc32c } from '../crc/isal-crc.ts';
import { Failure } from '../failure.ts';
import { withBackports } from './backports.ts';
import {
  aptOptions,
  distribution,
  type Feature,
  hasPrograms,
  installCommand,
  isProvided,
} from './distribution.ts';
import { allowsInstalls } from './environment.ts';
import { type ToolOptions, type ToolResult, tryTool, tryToolSync } from './tools.ts';

export const packagesFor = distribution.packages;

const leavesPackages = (): boolean => !allowsInstalls() || distribution.installer !== 'apt';

export const mayInstall = (): boolean => process.getuid?.() === 0 && !leavesPackages();

export function isInstalled(name: string): boolean {
  const { stdout } = tryToolSync(['dpkg-query', '--status', name], { inheritsEnvironment: true });
  return stdout.includes('\nStatus: install ok installed\n');
}

const missingAmong = (names: readonly string[]): string[] =>
  names.filter((name) => !isProvided(name) && !isInstalled(name));

/** Installs missing packages, or fails with the command to run if it may not. */
export function ensurePackages(names: readonly string[], why: string): void {
  if (distribution.installer !== 'apt') return;
  const missing = missingAmong(names);
  if (missing.length === 0) return;
  if (!mayInstall()) {
    throw new Failure(
      'missing',
      'packages-missing',
      `Packages for ${why} are missing; as root: ${distribution.install(missing)}`,
    );
  }
  process.stderr.write(`pileus: installing packages for ${why}: ${missing.join(' ')}\n`);
  const steps = installation(missing);
  for (let step = steps.next(); !step.done;)
    step = steps.next(outcomeOf(tryToolSync(step.value, { ...aptTool, timeoutMs: Infinity })));
}

/** These packages start services of the same name, but the cloud and the tests run their own. */
const unitsOf = (packages: readonly string[]): string[] =>
  fs.existsSync('/run/systemd/system')
    ? packages.flatMap((name) => {
        if (name === 'samba') return ['smbd', 'nmbd'];
        if (name === 'rpcbind') return ['rpcbind.socket', 'rpcbind'];
        const services =
          /^(ovn|openvswitch)-|^(tgt|haproxy|prometheus|suricata|strongswan-starter|nfs-ganesha)$/;
        return services.test(name) ? [name] : [];
      })
    : [];

const installMsMax = 600_000;
const errorsMax = 4;

/** Serializes installations: a concurrent `apt-get update` fails instead of waiting. */
let lastInstall: Promise<unknown> = Promise.resolve();

let coming: { readonly names: readonly string[]; readonly sinceMs: number } | undefined;

/** Describes the background installation in progress, if there is one. */
export function installProgress(nowMs = systemClock.monotonicMs()): string | undefined {
  if (coming === undefined) return undefined;
  const seconds = Math.round((nowMs - coming.sinceMs) / 1000);
  const time = seconds < 120 ? `${seconds} s` : `${Math.round(seconds / 60)} min`;
  return `installing packages (${time} so far): ${coming.names.join(' ')}`;
}

/** Installs in the background. Services of packages that were present are left alone. */
export async function installPackages(
  names: readonly string[],
  signal?: AbortSignal,
): Promise<void> {
  if (leavesPackages())
    throw new Failure(
      'missing',
      'packages-missing',
      `Required packages are missing; as root: ${installCommand(names)}`,
    );
  const mine = { names, sinceMs: systemClock.monotonicMs() };
  coming = mine;
  const installing = lastInstall.then(() => install(names, signal));
  // The caller gets the failure, and the next installation starts in any case.
  lastInstall = Promise.allSettled([installing]);
  try {
    await installing;
  } finally {
    if (coming === mine) coming = undefined;
  }
}

/** Also installs ISA-L. A failure to install ISA-L only goes to `onOptionalFailure`. */
export async function installServerPackages(
  onOptionalFailure: (error: unknown) => void,
  signal?: AbortSignal,
): Promise<void> {
  await installPackages(packagesFor.servers, signal);
  await installIsal(signal).catch(onOptionalFailure);
}

/** ISA-L speeds up checksums and erasure codes. Skipped if it loads, or may not be installed. */
export async function installIsal(signal?: AbortSignal): Promise<void> {
  if (mayInstall() && findIsalCrc32c() === undefined)
    await installPackages(packagesFor.erasure, signal);
}

/** Installs the programs of a feature that needs root, on its first use. */
export async function ensureFeature(feature: Feature, title: string): Promise<void> {
  if (process.getuid?.() !== 0)
    throw new Failure('denied', 'needs-root', `${title} need root privileges. Run Pileus as root`);
  if (!hasPrograms(feature)) await installPackages(packagesFor[feature]);
}

async function install(names: readonly string[], signal: AbortSignal | undefined): Promise<void> {
  const steps = installation(missingAmong(names));
  for (let step = steps.next(); !step.done;)
    step = steps.next(outcomeOf(await tryTool(step.value, { ...aptTool, signal })));
}

type Command = readonly [program: string, ...args: string[]];

interface Outcome {
  readonly isOk: boolean;
  readonly output: string;
}

const aptTool: ToolOptions = {
  inheritsEnvironment: true,
  // Ubuntu's needrestart would restart the operator's services.
  env: { DEBIAN_FRONTEND: 'noninteractive', NEEDRESTART_SUSPEND: '1', LC_ALL: 'C' },
  outputBytesMax: 64 * 1024 * 1024,
  timeoutMs: installMsMax,
  // SIGKILL would leave dpkg's database half written.
  killSignal: 'SIGTERM',
};

const outcomeOf = ({ stdout, stderr, failure }: ToolResult): Outcome => ({
  isOk: failure === undefined,
  output: `${stdout}\n${stderr || (failure?.message ?? '')}`,
});

/** Yields each command and receives its outcome, so that callers may run them blocking or not. */
function* installation(missing: readonly string[]): Generator<Command, void, Outcome> {
  if (missing.length === 0) return;
  // With -qq, apt would not list the packages that conflict.
  const options = ['-q', ...aptOptions, '-o', 'DPkg::Lock::Timeout=600'];
  const command: Command = ['apt-get', 'install', ...options, ...withBackports(missing)];
  let outcome = yield command;
  if (!outcome.isOk) {
    // The package lists may be absent or outdated.
    const update = yield ['apt-get', '-qq', 'update'];
    if (update.isOk) outcome = yield command;
    else if (conflictIn(outcome.output) === undefined) outcome = update;
  }
  if (!outcome.isOk) throw installFailure(missing, outcome.output);
  const units = unitsOf(missing);
  if (units.length === 0) return;
  const disable: Command = ['systemctl', 'disable', '--now', ...units];
  const { isOk, output } = yield disable;
  if (isOk) return;
  const message = `Could not disable the packages' services (${lastLine(output)}); run: ${disable.join(' ')}`;
  throw new Failure('unreachable', 'packages-failed', message);
}

const lastLine = (output: string): string | undefined => output.trim().split('\n').at(-1);

/** apt's last line often says only that dpkg failed. The cause comes before it. */
function errorsIn(output: string): string | undefined {
  const errors = output.match(/^(?:E:|Err:|dpkg(?:-deb)?: error).*(?:\n .*)?/gm);
  return errors?.slice(-errorsMax).join('; ').replaceAll(/\s+/g, ' ') ?? lastLine(output);
}

/** What apt would have had to remove, or the conflict that it could not resolve. */
function conflictIn(output: string): string | undefined {
  const removed = /^The following packages will be REMOVED:\n((?: .*\n)+)/m.exec(output)?.[1];
  if (removed !== undefined) return `it would remove ${removed.trim().split(/\s+/).join(', ')}`;
  if (output.includes('remove is disabled')) return 'it would remove installed packages';
  return /^.* (?:Conflicts|Breaks): .*$/m.exec(output)?.[0].trim();
}

function installFailure(missing: readonly string[], output: string): Failure {
  const conflict = conflictIn(output);
  if (conflict === undefined) {
    const message = `Could not install packages (${errorsIn(output)}); run: ${distribution.install(missing)}`;
    return new Failure('unreachable', 'packages-failed', message);
  }
  const message = `Cannot install ${missing.join(', ')} because of a package conflict: ${conflict}. Nothing was changed. Install these programs from another source, or remove the conflicting packages yourself`;
  return new Failure('conflict', 'packages-conflict', message);
}
