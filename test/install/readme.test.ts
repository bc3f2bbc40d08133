/**
 * Runs the README and the production checklist as printed, from a clone and from each package. The
 * system is an overlay of this one, so their paths, ports and addresses need no change.
 */
// @covers README.md docs/operator/production.md
// @needs root guest networks awscli jq libnbd-bin python3-openstackclient openssh-client openssl git

import * as fs from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { version } from '#membership/version';
import { scriptOf } from '../conformance/guides/guide-script.ts';
import { root, run, scratchFolder } from '../support/cloud.ts';
import { builtPackage, copySources } from './built-package.ts';
import { greeting, readmeScript } from './readme-tour.ts';

const scratch = scratchFolder('readme');
const sources = join(scratch, 'sources');
beforeAll(() => copySources(sources));
afterAll(() => fs.rmSync(scratch, { recursive: true, force: true }));

interface Way {
  readonly install: () => Promise<string>;
  /** Applies what docs/operator/install.md says about this way. */
  readonly adapt: (script: string) => string;
  /** The folder in which the program looks for the guest image. */
  readonly guestFolder: string;
}

const onPath = (script: string) => script.replaceAll('./pileus', 'pileus');

const ways: Readonly<Record<string, Way>> = {
  'a clone': {
    install: async () => `git clone -q file://${sources} .`,
    adapt: (script) => script,
    guestFolder: 'tools/guest-image/.cache',
  },
  'the tarball': {
    install: async () => `npm install -g "$(${sources}/tools/release/tarball.sh)"`,
    adapt: onPath,
    guestFolder: '/root/.cache/pileus/guest-image',
  },
  'the Debian package': {
    install: async () => `dpkg --install ${await builtPackage()}`,
    adapt: (script) => onPath(script).replace('data/openrc', '/var/lib/pileus/openrc'),
    guestFolder: '/usr/lib/pileus/tools/guest-image/.cache',
  },
};

/** Every process and mount ends with the script. */
const inOverlay = `mount -t tmpfs tmpfs "$0" && cd "$0" && mkdir upper work root
  mount -t overlay overlay -o lowerdir=/,upperdir=upper,workdir=work root
  mount -t proc proc root/proc && mount --rbind /sys root/sys && mount --rbind /dev root/dev
  for folder in run dev/shm; do mount -t tmpfs tmpfs root/$folder; done
  mkdir -p root/root/trial root/.old && cd root && pivot_root . .old
  cd /root/trial && bash -exc "$1" && unshare --net bash -exc "$2"`;

const machine = `ip link set lo up && ip address add 10.0.0.1/32 dev lo
  for disk in /disks/a /disks/b /disks/c /mnt/usb; do mkdir -p $disk && mount -t tmpfs tmpfs $disk; done`;

const clientInstalls = /^apt-get .*\n/gm;

test.each(Object.entries(ways))(
  'from %s',
  async (_, { install, adapt, guestFolder }) => {
    // The guest image is copied, because building it needs the network.
    const online = `${await install()}
      ./pileus --version
      install -D -t ${guestFolder} ${root}/tools/guest-image/.cache/pileus-guest.qcow2
      ${readmeScript
        .match(clientInstalls)
        ?.map((line) => `yes | ${line}`)
        .join('')}`;
    const offline = `${machine}
      (${readmeScript.replace(clientInstalls, '')}
      ./pileus down --all)
      ${scriptOf('operator/production.md')}
      ./pileus down`;
    const namespaces = ['--mount', '--pid', '--fork', '--kill-child', '--propagation', 'private'];
    const scripts = [inOverlay, fs.mkdtempSync(join(scratch, 'system-')), online, offline];
    const env = {
      PATH: '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin',
      HOME: '/root',
      XDG_CACHE_HOME: '',
      NODE_COMPILE_CACHE: '',
      PILEUS_BUNDLE: '',
      AWS_EC2_METADATA_DISABLED: 'true',
    };
    const command = [...namespaces, 'bash', '-ec', ...scripts.map(adapt)];
    const { code, stdout, stderr } = await run('unshare', command, { env, timeoutMs: 1_500_000 });
    expect(code, `${stdout.slice(-2_000)}\n${stderr.slice(-3_000)}`).toBe(0);
    expect(stdout).toMatch(new RegExp(`^${version} \\([0-9a-f]{8}\\)$`, 'm'));
    for (const text of [greeting, 'export-size: 1073741824', 'guest 42', '/disks/c'])
      expect(stdout).toContain(text);
  },
  1_800_000,
);
