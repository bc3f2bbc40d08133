/** Installs with npm, and uses the read-only installation from another folder. */
// @covers package.json tools/bundle
// @needs root images
import * as fs from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { version } from '#membership/version';
import {
  type CloudInfo,
  freePortBase,
  type RunResult,
  run,
  runOk,
  scratchFolder,
} from '../support/cloud.ts';
import { copySources } from './built-package.ts';
import { storeAndRead, writeVolume } from './first-use.ts';

const scratch = scratchFolder('npm');
const sources = join(scratch, 'sources');
/** Debian's `nobody`. */
const ordinary = 65_534;
const patience = { timeoutMs: 800_000 };

beforeAll(async () => {
  await copySources(sources);
  fs.chmodSync(scratch, 0o755);
});
afterAll(() => fs.rmSync(scratch, { recursive: true, force: true }));

/** An ordinary user, who installs into their own home folder. */
class Person {
  readonly prefix: string;
  private readonly id: number;
  private readonly home: string;

  constructor(name: string, id: number) {
    this.id = id;
    this.home = join(scratch, name);
    this.prefix = join(this.home, 'programs');
    fs.mkdirSync(this.prefix, { recursive: true });
    const cloud = join(this.home, 'cloud');
    fs.mkdirSync(cloud);
    // `from-nothing.test.ts` covers images and servers.
    fs.writeFileSync(join(cloud, 'settings.yaml'), 'image: { guest: false }\n');
    for (const folder of [this.home, this.prefix, cloud]) fs.chownSync(folder, id, id);
  }

  run(program: string, args: readonly string[]): Promise<RunResult> {
    const as = [`--reuid=${this.id}`, `--regid=${this.id}`, '--clear-groups', '--', program];
    const env = { HOME: this.home, XDG_CACHE_HOME: '', PILEUS_BUNDLE: '' };
    // From an unrelated folder.
    return run('setpriv', [...as, ...args], { ...patience, cwd: '/', env });
  }

  async ok(program: string, ...args: string[]): Promise<string> {
    const { code, stdout, stderr } = await this.run(program, args);
    if (code !== 0) throw new Error(`${program} ${args.join(' ')}: ${code}\n${stdout}${stderr}`);
    return stdout;
  }

  pileus(...args: string[]): Promise<string> {
    return this.ok(join(this.prefix, 'bin/pileus'), ...args, '--data', join(this.home, 'cloud'));
  }
}

const readJson = (...path: string[]) => JSON.parse(fs.readFileSync(join(...path), 'utf8'));

async function usesIt(person: Person): Promise<void> {
  const { packages } = readJson(sources, 'package-lock.json');
  for (const name of Object.keys(packages[''].dependencies)) {
    const installed = readJson(
      person.prefix,
      'lib/node_modules/pileus/node_modules',
      name,
      'package.json',
    );
    expect(installed.version, name).toBe(packages[`node_modules/${name}`].version);
  }
  await runOk('chmod', ['-R', 'a-w', person.prefix]);
  const files = () => runOk('find', [person.prefix, '-printf', '%p %s %T@\n']);
  const before = await files();
  const start = ['up', '--json', '--port-base', `${await freePortBase()}`];
  try {
    await storeAndRead(JSON.parse(await person.pileus(...start)) as CloudInfo);
    const size = ['--size', '8MiB', '--export', '--json'];
    const volume = await person.pileus('volume', 'create', '--name', 'disk', ...size);
    await writeVolume((JSON.parse(volume) as { nbd: string }).nbd);
  } finally {
    await person.pileus('down');
  }
  expect(await files()).toBe(before);
}

test('root installs and uses the packed file', async () => {
  const packed = await runOk(join(sources, 'tools/release/tarball.sh'), [scratch], patience);
  const person = new Person('root', 0);
  const install = ['install', '--global', '--prefix', person.prefix];
  await person.ok('npm', ...install, packed.trim());
  await usesIt(person);
  const launcher = join(person.prefix, 'bin/pileus');
  expect((await person.run('sh', ['-x', launcher, 'status'])).stderr).toMatch(
    /\.cache\/pileus\/program\/[^/]+\/[0-9a-f]{16}\/light\/cli\/main\.js/,
  );
  const program = `await using cloud = await (await import('pileus')).start();
    console.log(cloud.endpoint);`;
  const script = join(person.prefix, 'lib/uses-library.mjs');
  fs.writeFileSync(script, program);
  expect(await person.ok(process.execPath, script)).toMatch(/^http:\/\/127\.0\.0\.1:\d+\n$/);
});

test('an ordinary user installs and uses it from a git URL', async () => {
  // Git refuses a repository that another user owns.
  await runOk('chown', ['-R', `${ordinary}:${ordinary}`, sources]);
  const person = new Person('ordinary', ordinary);
  await person.ok('npm', 'install', '--global', '--prefix', person.prefix, `git+file://${sources}`);
  await usesIt(person);
  // Such an installation does not know its commit.
  expect(await person.ok(join(person.prefix, 'bin/pileus'), '--version')).toBe(`${version}\n`);
});
