/** Three members of the previous release, installed as users do it. */
import * as fs from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFailed, onTestFinished } from 'vitest';
import { version } from '#membership/version';
import { previousRelease } from '../../install/upgrade/released.ts';
import { say, untilHealthy } from '../../machines/failover/cluster-state.ts';
import { root, runOk } from '../cloud.ts';
import type { TestMachine } from '../machines/test-machine.ts';
import { TestMachines } from '../machines/test-machines.ts';
import { proxyVariables } from '../programs.ts';
import { CheckedLoad } from './checked-load.ts';

export const patience = { timeoutMs: 800_000 };
const settings = { cloud: { partPower: 5 }, proxy: { erasurePolicies: 'coded=4+2' } };

/** The branch `main` of the folder `origin` becomes the working tree, on top of the release. */
const makeOrigin = `git init -q --bare -b main origin; export GIT_DIR=$PWD/origin
  echo "$(env -u GIT_DIR git -c safe.directory="$ROOT" -C "$ROOT" rev-parse --path-format=absolute --git-common-dir)/objects" >origin/objects/info/alternates
  git --work-tree="$ROOT" add -A "$ROOT"
  git update-ref refs/heads/main $(git -c user.name=test -c user.email=test@example.com commit-tree $(git write-tree) -p ${previousRelease} -m next)`;

/** It shares this clone's packages, by the lock file's original time, but has its own Node.js. */
const makeClone = `git clone -q --shared --no-checkout origin "$NAME"; cd "$NAME"
  git sparse-checkout set --no-cone '/*' '!/test' '!/docs'; git reset -q --hard ${previousRelease}
  git update-ref refs/remotes/origin/main HEAD
  ln -s "$ROOT/node_modules" .
  printf '#!/bin/sh\\ntouch -r %s package-lock.json; git status >/dev/null\\n' "$ROOT/package-lock.json" >.git/hooks/post-merge
  chmod +x .git/hooks/post-merge; .git/hooks/post-merge
  PILEUS_JOIN=now ./pileus --version
  mkdir -p .runtime; echo offline=true >.runtime/.npmrc`;

/** The machines reach no registry, so the upgrade installs its Node.js from npm's cache. */
const cacheNode = `npm cache add "node-linux-${process.arch}@$(cat "$ROOT/.node-version")"`;

export function shell(machines: TestMachines, script: string, env = {}): Promise<string> {
  const options = { ...patience, cwd: machines.folder, env: { ROOT: root, ...env } };
  return runOk('bash', ['-eo', 'pipefail', '-c', script], options);
}

/** Bundling takes most of a test's time, so machines may share a clone. */
export async function installClones(
  machines: TestMachines,
  clones: readonly string[],
): Promise<void> {
  await shell(machines, makeOrigin);
  await shell(machines, cacheNode, proxyVariables);
  for (const name of new Set(clones)) await shell(machines, makeClone, { NAME: `${name}-clone` });
  for (const [at, machine] of machines.all.entries())
    machine.program = join(machines.folder, `${clones[at]}-clone`, 'pileus');
}

/** For one test, at whose end it is removed. */
export async function startPreviousCluster(install: (machines: TestMachines) => Promise<void>) {
  const machines = await TestMachines.start('upgrade');
  let load: CheckedLoad | undefined;
  let logs = '';
  onTestFailed(() => say(`logs are in ${logs}`));
  onTestFinished(async ({ task }) => {
    if (task.result?.state === 'fail') logs = machines.keepLogs();
    await load?.close();
    await machines.remove();
  });
  await install(machines);
  await machines.formCluster(settings, ['--only', 'storage']);
  await machines.get('m1').pileus(['address', 'set', machines.sharedAddress]);
  await untilHealthy(machines.all);
  load = await CheckedLoad.create(machines.get('m1'));
  await load.start();
  return { machines, load };
}

/** The arguments of the command that the manual prints for this kind of installation. */
export function printedCommand(installedFrom: string): string[] {
  const page = fs.readFileSync(join(root, 'docs/operator/upgrade.md'), 'utf8');
  const row = page.split('\n').find((line) => line.startsWith(`| ${installedFrom} |`));
  return String(/pileus (upgrade [^`]+)`/.exec(row ?? '')?.[1]).split(' ');
}

export async function versionsAt(machine: TestMachine): Promise<string[]> {
  const nodes = JSON.parse(await machine.pileus(['node', 'list', '--json']));
  return nodes.map((node: { version: string }) => node.version);
}

export async function expectUpgraded(machines: TestMachines, load: CheckedLoad): Promise<void> {
  const first = machines.get('m1');
  await load.stop();
  expect(await versionsAt(first)).toEqual([version, version, version]);
  await untilHealthy(machines.all);
  await load.expectIntact();
  expect(await first.pileus(['verify', '--deep'])).toContain('no damage');
}
