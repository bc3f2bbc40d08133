/**
 * Runs Gnocchi's gabbi files against the metering service, and Telemetry's Tempest plugin against a
 * cloud:
 *
 *     node test/conformance/telemetry/run.ts [FOLDER [NAMES…]]
 *
 * FOLDER contains the Python packages `gnocchi` and `telemetry_tempest_plugin`. Without it,
 * Debian's are fetched and unpacked. NAMES are files, such as `archive-rule`, or `plugin`. Exits
 * with 1 if the failures differ from `expected-failures.txt`. It needs python3-gabbi and tempest,
 * and about a minute of CPU time.
 */
import { spawnSync } from 'node:child_process';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { scratchFolder } from '../../support/cloud.ts';
import { filesIn, type Outcome, runFiles } from './functional-files.ts';
import { runPlugin } from './plugin.ts';

const packages = ['python3-gnocchi', 'telemetry-tempest-plugin'];

function fetchPackages(folder: string): string {
  for (const [command, ...args] of [
    ['apt-get', 'download', ...packages],
    ['sh', '-c', 'for file in *.deb; do dpkg-deb -x "$file" unpacked || exit 1; done'],
  ]) {
    const ran = spawnSync(command ?? '', args, { cwd: folder, stdio: 'inherit' });
    if (ran.status !== 0) throw new Error(`${command} ${args.join(' ')} failed`);
  }
  return join(folder, 'unpacked/usr/lib/python3/dist-packages');
}

/** Prefixes of test names. A file name with its colon matches the whole file. */
function expectedFailures(): readonly string[] {
  const text = fs.readFileSync(join(import.meta.dirname, 'expected-failures.txt'), 'utf8');
  const lines = text.split('\n').map((line) => line.replace(/ *#.*/, ''));
  return lines.filter((line) => line !== '');
}

function report(outcomes: readonly Outcome[]): void {
  const expected = expectedFailures();
  const isExpected = ({ name }: Outcome) =>
    expected.some((one) => (one.endsWith(':') ? name.startsWith(one) : name === one));
  const count = (selected: Outcome['outcome']) =>
    outcomes.filter(({ outcome }) => outcome === selected).length;
  const failed = outcomes.filter((one) => one.outcome === 'failed' && !isExpected(one));
  for (const { name, why } of failed) console.log(`${name}\n    ${why.trim().slice(0, 1_000)}`);
  const passed = outcomes.filter((one) => one.outcome === 'ok' && isExpected(one));
  // In a file that is expected to fail as a whole, set-up steps may still pass.
  const odd = passed.filter(({ name }) => expected.includes(name));
  for (const { name, why } of odd)
    console.log(`${name}\n    passed, though it is expected to fail ${why}`);
  console.log(`${count('ok')} passed, ${count('failed')} failed, ${count('skipped')} skipped`);
  console.log(failed.length + odd.length === 0 ? 'as expected' : 'not as expected');
  if (failed.length + odd.length > 0) process.exitCode = 1;
}

const scratch = scratchFolder('telemetry');
try {
  const [packageFolder, ...names] = process.argv.slice(2);
  const folder = packageFolder ?? fetchPackages(scratch);
  const selected = names.length === 0 ? [...filesIn(folder), 'plugin'] : names;
  const files = selected.filter((name) => name !== 'plugin');
  const ofFiles = files.length === 0 ? [] : await runFiles(folder, files);
  const ofPlugin = selected.includes('plugin') ? await runPlugin(folder) : [];
  report([...ofFiles, ...ofPlugin]);
} finally {
  fs.rmSync(scratch, { recursive: true, force: true });
}
