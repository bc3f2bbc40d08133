/** How the guest image reads the metadata service. */
// @covers tools/guest-image
// @needs root guest
import { execFile } from 'node:child_process';
import { chmodSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, type Server } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { promisify } from 'node:util';
import { gzipSync } from 'node:zlib';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { until } from '#common/testing/until';
import { metadataAddress } from '../../../cloud/orchestration/deployments/address.ts';
import { withAgents } from '../../../cloud/orchestration/types/heat/mime.ts';
import { BOOT_MS, COMMAND_MS, Guest } from '../../support/guest.ts';

const run = promisify(execFile);

const cloudConfig = `#cloud-config
hostname: from-config
packages:
  - nothing
ssh_authorized_keys:
  - ssh-ed25519 AAAAconfig config key
runcmd:
  - echo "one: two" >>/root/ran
  - [ sh, -c, "echo 'a, b' >>/root/ran" ]
`;

/** The EC2 tree of a service without OpenStack paths. */
const ec2 = new Map<string, string | Buffer>([
  ['/latest/meta-data/instance-id', 'i-00000001'],
  ['/latest/meta-data/hostname', 'from-ec2.example'],
  ['/latest/meta-data/public-keys/', '0=mine'],
  ['/latest/meta-data/public-keys/0/openssh-key', 'ssh-ed25519 AAAAec2 ec2 key'],
  ['/latest/user-data', gzipSync(cloudConfig)],
]);

const openstack = new Map<string, string | Buffer>([
  [
    '/openstack/latest/meta_data.json',
    '{"uuid": "0f-os", "name": "from-openstack", "public_keys": {"k": "ssh-ed25519 AAAAos os\\n"}}',
  ],
  ['/openstack/latest/user_data', withAgents('neither kind')],
  [
    '/openstack/latest/deployments.json',
    JSON.stringify({
      deployments: [
        {
          id: '0f-1',
          name: 'greet',
          group: 'script',
          config:
            '#!/bin/sh\nprintf "a\\tb\\n%s" "$who"\necho \'"yes"\' >$heat_outputs_path.said\nexit 3\n',
          inputs: [
            { name: 'who', value: 'é \\me' },
            { name: 'deploy_signal_id', value: `${metadataAddress}/signals/deployment.1` },
          ],
          outputs: [{ name: 'said' }, { name: 'unsaid' }],
        },
      ],
    }),
  ],
]);

/** The guests' signals, by deployment name. */
const answers = new Map<string, string>();

/** Boots base.qcow2 without a config drive, with `pages` served at the metadata address. */
async function bootWith(
  pages: Map<string, string | Buffer>,
  folder: string,
): Promise<[Guest, Server]> {
  const server = createServer(async (request, response) => {
    if (request.url === '/openstack/latest/signals/ready') {
      const body = await text(request);
      response.end(`${request.method} ${request.headers['x-a']} ${body}`);
      return;
    }
    const [, deployment] = /signals\/deployment\.(\d+)$/.exec(request.url ?? '') ?? [];
    if (deployment !== undefined) answers.set(deployment, await text(request));
    const page = pages.get(request.url ?? '');
    response.writeHead(page === undefined ? 404 : 200, { connection: 'close' }).end(page ?? '');
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  const address = server.address();
  if (address === null || typeof address === 'string') throw new Error('no port');
  // QEMU runs this program for each forwarded connection. It relays to the server.
  const joiner = join(folder, `join-${address.port}`);
  const script = `#!/bin/bash\nexec 3<>/dev/tcp/127.0.0.1/${address.port}\ncat <&3 &\ncat >&3\n`;
  writeFileSync(joiner, script);
  chmodSync(joiner, 0o755);
  const disk = join(folder, `${address.port}.qcow2`);
  const base = join(folder, 'base.qcow2');
  await run('qemu-img', ['create', '-q', '-f', 'qcow2', '-F', 'qcow2', '-b', base, disk]);
  const net = 'net=169.254.0.0/16,host=169.254.0.2,dns=169.254.0.3,dhcpstart=169.254.0.50';
  const guest = new Guest([
    ...['-device', 'virtio-rng-pci', '-drive', `file=${disk},if=virtio,format=qcow2`],
    ...['-nic', `user,model=virtio-net-pci,${net},guestfwd=tcp:169.254.169.254:80-cmd:${joiner}`],
  ]);
  return [guest, server];
}

/** If DHCP takes more than four seconds, the metadata is found after the guest is ready. */
const found = /pileus-guest (ready|metadata found late) .*source=metadata.*\r\n/;

describe('guest image and the metadata service', () => {
  let folder = '';
  const running: [Guest, Server][] = [];
  const boot = async (pages: Map<string, string | Buffer>): Promise<Guest> => {
    const started = await bootWith(pages, folder);
    running.push(started);
    return started[0];
  };

  beforeAll(async () => {
    folder = mkdtempSync(join(tmpdir(), 'guest-metadata-'));
    await run(join(import.meta.dirname, '../../../tools/guest-image/build.sh'), [
      join(folder, 'base.qcow2'),
    ]);
  }, BOOT_MS);

  afterAll(async () => {
    for (const [guest, server] of running) {
      await guest.kill();
      server.close();
    }
    rmSync(folder, { recursive: true, force: true });
  });

  it('takes the EC2 tree and gzipped cloud-config', { timeout: BOOT_MS }, async () => {
    const guest = await boot(ec2);
    const line = await guest.waitForOutput(found, BOOT_MS);
    expect(line).toContain('hostname=from-config instance=i-00000001 source=metadata');
    await guest.waitForOutput(/pileus-guest cloud-config ignores packages\r\n/, COMMAND_MS);
    await guest.waitForOutput(/pileus-guest user-data finished status=0 /, COMMAND_MS);
    await guest.login();
    expect(await guest.shell('cat /root/ran')).toBe('one: two\na, b');
    const keys = 'ssh-ed25519 AAAAec2 ec2 key\nssh-ed25519 AAAAconfig config key';
    expect(await guest.shell('cat /root/.ssh/authorized_keys')).toBe(keys);
    await guest.kill();
  });

  it('prefers the OpenStack tree, runs deployments, and reports unsupported user-data', {
    timeout: 3 * BOOT_MS,
  }, async () => {
    const guest = await boot(new Map([...ec2, ...openstack]));
    const line = await guest.waitForOutput(found, BOOT_MS);
    expect(line).toContain('hostname=from-openstack instance=0f-os source=metadata');
    await guest.waitForOutput(/pileus-guest user-data is neither /, BOOT_MS);
    await guest.waitForOutput(/pileus-guest deployment greet finished status=3/, BOOT_MS);
    await until(() => expect(answers.get('1')).toBeDefined());
    expect(JSON.parse(answers.get('1') ?? '')).toEqual({
      deploy_stdout: 'a\tb\né \\me',
      deploy_stderr: '',
      deploy_status_code: 3,
      said: '"yes"',
    });
    await guest.login();
    expect(await guest.shell('cat /root/.ssh/authorized_keys')).toBe('ssh-ed25519 AAAAos os');
    const signals = 'http://169.254.169.254/openstack/latest/signals';
    const tell = (name: string, more = '') =>
      guest.shell(
        `curl -fsS ${more} -H 'X-A: b c' --data-binary '{"a": "b c"}' ${signals}/${name}; echo $?`,
      );
    expect(await tell('ready')).toBe('POST b c {"a": "b c"}0');
    expect(await tell('unknown')).toContain('404');
    expect(await tell('ready', '-X PUT')).toBe('PUT b c {"a": "b c"}0');
    expect(await tell('unknown', '-X PUT')).toMatch(/404[\s\S]*22$/);
    expect(await guest.shell('curl --upload-file x http://10.0.0.1; echo $?')).toMatch(/2$/);
  });
});
