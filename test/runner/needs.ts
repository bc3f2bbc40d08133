/**
 * Installs the `@needs` of test files. A need is `root`, `failover` (the programs of a cluster
 * member), a feature of `distribution.packages`, or the name of a Debian package.
 */
import { Failure } from '#common/failure';
import { ensurePackages, isInstalled, mayInstall, packagesFor } from '#common/system/packages';
import type { TestFile } from './test-files.ts';

const features = new Map<string, readonly string[]>(Object.entries(packagesFor));

const isRoot = (): boolean => process.getuid?.() === 0;

export function packagesOf(needs: readonly string[]): string[] {
  const named = needs.filter((need) => need !== 'root' && need !== 'failover');
  return [...new Set(named.flatMap((need) => features.get(need) ?? need))];
}

export const needsOf = (files: readonly TestFile[]): string[] =>
  [...new Set(files.flatMap(({ needs }) => needs))].sort();

/** Whether this user has, or may install, what a file needs. */
export function createCanRun(skipPackages: boolean): (file: TestFile) => boolean {
  const installed = new Map<string, boolean>();
  const has = (name: string): boolean =>
    installed.get(name) ?? installed.set(name, isInstalled(name)).get(name) === true;
  return ({ needs }) => {
    if (!isRoot() && (needs.includes('root') || needs.includes('failover'))) return false;
    return skipPackages || mayInstall() || packagesOf(needs).every(has);
  };
}

export function requireRoot(files: readonly TestFile[], command: string): void {
  const count = files.filter(({ needs }) => needs.includes('root')).length;
  if (count === 0 || isRoot()) return;
  const message = `${count} of the selected test files ${count === 1 ? 'needs' : 'need'} root, to create network namespaces or mount file systems. Run as root: ${command}`;
  throw new Failure('denied', 'needs-root', message);
}

export async function installNeeds(files: readonly TestFile[]): Promise<void> {
  const needs = needsOf(files);
  ensurePackages(packagesOf(needs), 'the selected tests');
  if (needs.includes('failover'))
    await (await import('#failover/managed/install')).installMemberPrograms();
  if (needs.includes('guest')) {
    const { canBuildGuest, ensureGuestImage } = await import('#cloud/image/guest-image');
    if (canBuildGuest()) await ensureGuestImage(new AbortController().signal);
  }
}
