/**
 * Pileus installed by npm. It runs in an unrelated directory, as an ordinary user who cannot write
 * to the installation. `test/install/npm-package.test.ts` also installs it from a git URL.
 */
// @needs root

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import * as fs from 'node:fs';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { until } from '#common/testing/until';
import { root, run, runOk, scratchFolder } from '../support/cloud.ts';
import { trackedFiles } from '../tidy/sources.ts';

const scratch = scratchFolder('install');
const sources = join(scratch, 'sources');
const nobody = 65_534;

beforeAll(async () => {
  fs.chmodSync(scratch, 0o755);
  for (const path of trackedFiles())
    fs.cpSync(join(root, path), join(sources, path), { recursive: true });
});
afterAll(() => fs.rmSync(scratch, { recursive: true, force: true }));

test('runs where npm installs it', async () => {
  const place = fs.mkdtempSync(join(scratch, 'place-'));
  fs.chmodSync(place, 0o755);
  const cache = ['--cache', join(scratch, 'npm'), '--offline'];
  const [packed] = JSON.parse(
    await runOk('npm', ['pack', '--json', '--ignore-scripts', ...cache, sources], { cwd: place }),
  ) as [{ filename: string; files: { path: string }[] }];
  const paths = packed.files.map(({ path }) => path);
  expect(paths.filter((path) => /\.test\.ts$|golden|^test\//.test(path))).toEqual([]);

  const program = join(place, 'lib/node_modules/pileus');
  fs.mkdirSync(program, { recursive: true });
  await runOk('tar', ['xzf', packed.filename, '--strip-components=1', '-C', program], {
    cwd: place,
  });
  // Node.js and the dependencies are mounted, because other users may not read the clone.
  const [bin, modules] = [join(place, 'bin'), join(program, 'node_modules')];
  for (const folder of [bin, modules]) fs.mkdirSync(folder);
  const script = 'mount --bind "$0" "$1"; mount --bind "$2" "$3"; shift 3; exec "$@"';
  const mounted = [
    '--mount',
    'sh',
    '-ec',
    script,
    dirname(process.execPath),
    bin,
    join(root, 'node_modules'),
    modules,
  ];
  const home = join(place, 'home');
  fs.mkdirSync(home);
  fs.chownSync(home, nobody, nobody);
  const before = fs.readdirSync(program);
  const as = ['--reuid', `${nobody}`, '--regid', `${nobody}`, '--clear-groups', '--'];
  const env = {
    HOME: home,
    XDG_CACHE_HOME: '',
    NODE_COMPILE_CACHE: '',
    NODE_EXTRA_CA_CERTS: '',
    PATH: `${bin}:/usr/bin:/bin`,
  };
  const pileus = (...args: string[]) =>
    run('unshare', [...mounted, 'setpriv', ...as, join(program, 'pileus'), ...args], {
      cwd: home,
      env,
    });
  const settings = await pileus('settings', 'show');
  expect([settings.stderr, settings.code]).toEqual(['', 0]);
  expect(settings.stdout).toContain('replicas: 0');
  expect((await pileus('test')).stderr).toContain('clone of the repository');
  expect(fs.readdirSync(program)).toEqual(before);
});

test('runs the bundle until a source file changes', async () => {
  fs.symlinkSync(join(root, 'node_modules'), join(sources, 'node_modules'));
  // No newer than the installed packages, so that the launcher installs nothing.
  fs.utimesSync(join(sources, 'package-lock.json'), 0, 0);
  const launcher = join(sources, 'pileus');
  const traced = async () => {
    const env = { PILEUS_BUNDLE: '' };
    const ran = await run('sh', ['-x', launcher, 'settings', 'show'], { cwd: scratch, env });
    expect(ran.code, ran.stderr).toBe(0);
    return { text: ran.stdout, main: /cli\/main\.(ts|js) settings/.exec(ran.stderr)?.[1] };
  };
  const before = await traced();
  await runOk(launcher, ['--version'], { env: { PILEUS_BUNDLE: 'now' } });
  expect([before, await traced()]).toEqual([
    { text: before.text, main: 'ts' },
    { text: before.text, main: 'js' },
  ]);
  const mainOf = async (word: string) => {
    const ran = await run('sh', ['-x', launcher, word], {
      cwd: scratch,
      env: { PILEUS_BUNDLE: '' },
    });
    return /(light\/|threads\/)?cli\/main\.\w+(?= \S+\n)/.exec(ran.stderr)?.[0];
  };
  // It serves in its own process.
  expect(await mainOf('run')).toBe('threads/cli/main.js');
  // The help cannot load this file, and `status` loads it only when no cloud runs.
  fs.appendFileSync(join(sources, 'membership/folder/role-folder.ts'), '// changed\n');
  expect([await mainOf('--help'), await mainOf('status')]).toEqual([
    'light/cli/main.js',
    'cli/main.ts',
  ]);
  fs.appendFileSync(join(sources, 'membership/folder/data-folder.ts'), '// changed\n');
  expect((await traced()).main).toBe('ts');
  expect(await mainOf('--help')).toBe('cli/main.ts');
});

test('runs no bundle of the folder that an older copy has replaced', async () => {
  const [program, older] = [join(scratch, 'program'), join(scratch, 'older')];
  await runOk('cp', ['-a', sources, older]);
  const help = join(older, 'cli/help-text.ts');
  fs.appendFileSync(help, "console.log('the older copy');\n");
  await runOk('cp', ['-a', sources, program]);
  // The bundle of another user's folder is in the cache, where it stays when the folder moves.
  for (const folder of [program, older]) fs.chownSync(folder, nobody, nobody);
  const env = { XDG_CACHE_HOME: join(scratch, 'cache'), PILEUS_BUNDLE: '' };
  const launcher = join(program, 'pileus');
  await runOk(launcher, ['--version'], { env: { ...env, PILEUS_BUNDLE: 'now' } });
  expect((await run('sh', ['-x', launcher, '--help'], { env })).stderr).toContain('cli/main.js');
  fs.renameSync(program, join(scratch, 'newer'));
  fs.renameSync(older, program);
  expect(await runOk(launcher, ['--help'], { env })).toContain('the older copy');
});

test('keeps the installed Node.js where libatomic is missing for the next one', async () => {
  const place = fs.mkdtempSync(join(scratch, 'launcher-'));
  fs.copyFileSync(join(root, 'pileus'), join(place, 'pileus'));
  fs.writeFileSync(join(place, '.node-version'), '99.0.0\n');
  fs.writeFileSync(join(place, 'npm'), '#!/bin/sh\necho npm ran >&2\n', { mode: 0o755 });
  const script = `for copy in $(ldconfig -p | sed -n 's/.*libatomic.so.1 .*=> //p'); do mount --bind /dev/null $copy; done
    exec sh ./pileus --version`;
  const env = { PATH: `${place}:${process.env.PATH}`, PILEUS_INSTALLS: 'no' };
  const { stderr } = await run('unshare', ['--mount', 'sh', '-ec', script], { cwd: place, env });
  expect(stderr).toMatch(/^pileus: libatomic is missing: install .*\n$/);
});

/** A launcher whose system has the right Node.js, as a script that does `work` at each call. */
function launcherWith(work: string) {
  const place = fs.mkdtempSync(join(scratch, 'launcher-'));
  for (const name of ['pileus', '.node-version'])
    fs.copyFileSync(join(root, name), join(place, name));
  fs.mkdirSync(join(place, 'node_modules'));
  fs.writeFileSync(join(place, 'node_modules/.pileus-production'), '');
  const script = `#!/bin/sh\n${work}\necho "v$(cat .node-version)"\n`;
  fs.writeFileSync(join(place, 'node'), script, { mode: 0o755 });
  const env = { PATH: `${place}:${process.env.PATH}`, PILEUS_BUNDLE: '' };
  return { place, sh: (command: string) => runOk('sh', ['-c', command], { cwd: place, env }) };
}

test("checks the system's Node.js once, and again when an older file replaces it", async () => {
  const { place, sh } = launcherWith('echo >>calls');
  const countCalls = async () => Number(await sh(': >calls; sh pileus -h >&2; wc -l <calls'));
  expect([await countCalls(), await countCalls()]).toEqual([3, 1]);
  fs.utimesSync(join(place, 'node'), 1_000, 1_000);
  expect(await countCalls()).toBe(3);
});

test("runs a package's bundle from a copy, which stays while a process uses it", async () => {
  const { place, sh } = launcherWith('case $* in *main.js*) echo "$2"; exit; esac');
  const install = (name: string) =>
    sh(`rm -rf node_modules/pileus; mkdir -p node_modules/pileus/bundle; cd node_modules/pileus
      cp ../../pileus ../../.node-version .; echo ${name} | tee bundle/name >bundle/places.js`);
  const folderOf = async (name: string) => {
    await install(name);
    const main = await sh(`XDG_CACHE_HOME=${place}/cache sh node_modules/pileus/pileus status`);
    return join(main.trim().split('\n').at(-1) ?? '', '../../..');
  };
  const first = await folderOf('first');
  expect(first.startsWith(`${place}/cache/`)).toBe(true);
  const user = spawn('sh', ['-c', 'read -r _', `${first}/cli/main.js`]);
  await folderOf('second');
  expect(fs.readFileSync(join(first, 'places.js'), 'utf8')).toBe('first\n');
  user.stdin.end();
  await once(user, 'exit');
  await folderOf('third');
  expect(fs.readdirSync(join(first, '..')).sort()).toEqual(['node_modules', 'third']);
});

test('a piped up ends while its bundle is being built', async () => {
  const { sh } = launcherWith('case $* in *build.ts*) timeout 60 cat gate >passed; esac');
  await sh('mkfifo gate; sh pileus up | cat; timeout 60 sh -c "echo late >gate"');
  await until(async () => expect(await sh('cat passed')).toBe('late\n'));
});

test('the kernel ends the build of the bundle first when memory runs out', async () => {
  const { sh } = launcherWith('case $* in *build.ts*) cat /proc/self/oom_score_adj >score; esac');
  await sh('sh pileus up');
  await until(async () => expect(await sh('cat score')).toBe('1000\n'));
});
