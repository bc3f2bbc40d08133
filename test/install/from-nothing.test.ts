/**
 * Follows each procedure of docs/operator/install.md on a minimal Debian system, up to an object, a
 * volume and a server. It prints the time of each step.
 */
// @covers tools/debian common/system docs/operator/install.md
// @needs root guest mmdebstrap openssh-client
import * as fs from 'node:fs';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { type CloudInfo, freePortBase, runOk, scratchFolder } from '../support/cloud.ts';
import { builtPackage, copySources } from './built-package.ts';
import { DebianRoot } from './debian-root.ts';
import { chooseAccelerator, serverAnswers, storeAndRead, writeVolume } from './first-use.ts';

const scratch = scratchFolder('nothing');
afterAll(() => fs.rmSync(scratch, { recursive: true, force: true }));

interface Way {
  /** Copies the installation's input to the system's `/srv`. */
  readonly bring: (srv: string) => Promise<unknown>;
  /** The Debian packages that must be installed first. */
  readonly needs: readonly string[];
  readonly command: string;
  readonly program: string;
}

const ways: Readonly<Record<string, Way>> = {
  'Debian package': {
    bring: async (srv) => fs.copyFileSync(await builtPackage(), join(srv, 'pileus.deb')),
    needs: [],
    command: `apt-get update && apt-get install -y --no-install-recommends /srv/pileus.deb \
      $(dpkg-deb --field /srv/pileus.deb Recommends | tr -d ,)`,
    program: 'pileus',
  },
  'npm package': {
    bring: async (srv) => {
      const sources = join(scratch, 'sources');
      await copySources(sources);
      const packed = await runOk('npm', ['pack', '--silent', '--pack-destination', srv, sources]);
      expect(await runOk('tar', ['tzf', join(srv, packed.trim())])).toContain('/bundle/name');
      fs.renameSync(join(srv, packed.trim()), join(srv, 'pileus.tgz'));
    },
    needs: ['npm', 'git'],
    command: 'npm install -g /srv/pileus.tgz',
    program: 'pileus',
  },
  'git address': {
    bring: (srv) => copySources(join(srv, 'pileus')),
    needs: ['npm', 'git'],
    command: 'npm install -g git+file:///srv/pileus',
    program: 'pileus',
  },
  clone: {
    bring: (srv) => copySources(join(srv, 'pileus')),
    needs: ['npm', 'git'],
    command: 'git clone -q /srv/pileus /opt/pileus',
    program: '/opt/pileus/pileus',
  },
};

const patience = { timeoutMs: 1_500_000 };

test.each(Object.entries(ways))(
  '%s',
  async (name, { bring, needs, command, program }) => {
    const debian = await DebianRoot.make(join(scratch, name.replaceAll(' ', '-')), needs);
    const env = { ...debian.connect(), DEBIAN_FRONTEND: 'noninteractive', HOME: '/root' };
    await bring(debian.path('srv'));
    chooseAccelerator(debian.path('srv/cloud'));
    const type = async (line: string) => {
      const ran = await debian.run('sh', ['-ec', line], { ...patience, cwd: '/', env });
      if (ran.code !== 0) throw new Error(`${line}: ${ran.code}\n${ran.stdout}\n${ran.stderr}`);
      return ran.stdout;
    };
    const times: string[] = [];
    const timed = async <T>(what: string, work: () => Promise<T>): Promise<T> => {
      const fromMs = performance.now();
      const done = await work();
      times.push(`${what} ${((performance.now() - fromMs) / 1000).toFixed(1)} s`);
      return done;
    };

    await timed('installed', () => debian.withPackages(() => type(command)));
    const data = '--data /srv/cloud';
    const up = `${program} up ${data} --json --port-base ${await freePortBase()}`;
    try {
      const info = await timed('up', async () => JSON.parse(await type(up)) as CloudInfo);
      await timed('object', () => storeAndRead(info));
      await timed('volume', async () => {
        const create = `${program} volume create ${data} --name disk --size 8MiB --export --json`;
        await writeVolume((JSON.parse(await type(create)) as { nbd: string }).nbd);
      });
      await timed('server', async () => expect(await serverAnswers(info, scratch)).toBe('42'));
    } finally {
      await type(`${program} down ${data}`);
    }
    process.stdout.write(`${name}: ${times.join(', ')}\n`);
  },
  1_800_000,
);
