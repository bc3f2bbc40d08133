/** The kernel's NFS and SMB clients write to a share while its server loses power. */
// @covers shares core/volume/shares failover/address
// @alone
// @needs root namespaces procps address shares qemu-system-x86 kmod

import { afterAll, afterEach, beforeAll, expect, test } from 'vitest';
import { until } from '#common/testing/until';
import { mountCommandOf } from '../../../csi/node/share-target.ts';
import type { Guest } from '../../support/guest.ts';
import { TestMachines } from '../../support/machines/test-machines.ts';
import { say, untilHealthy } from '../failover/cluster-state.ts';
import { bootClient, buildClientFiles } from './client-guest.ts';

let machines: TestMachines;
const guests: Guest[] = [];
let printed: string;

beforeAll(async () => {
  machines = await TestMachines.start('share-failover', { diskMib: 2048 });
  const { folder, testAddress: neighbour, sharedAddress } = machines;
  const start = async () => {
    await machines.formCluster({}, ['--only', 'storage']);
    await machines.get('m2').pileus(['address', 'set', sharedAddress]);
    const network = neighbour.replace(/\d+$/, '0/24');
    printed = await machines
      .get('m3')
      .pileus(`share create team --size 1GiB --nfs ${network}`.split(' '));
  };
  await Promise.all([buildClientFiles(folder), start()]);
  for (const octet of [201, 202])
    guests.push(
      await bootClient(folder, { address: neighbour.replace(/\d+$/, `${octet}`), neighbour }),
    );
});
afterEach(({ task }) => {
  if (task.result?.state !== 'fail') return;
  say(`logs are in ${machines.keepLogs()}`);
  for (const guest of guests) say(guest.console.slice(-1_500));
});
afterAll(async () => {
  for (const guest of guests) await guest.kill();
  // An orderly stop releases the loop devices.
  for (const machine of machines?.all ?? []) if (machine.isOn) await machine.pileus(['down']);
  await machines?.remove();
});

test('the printed lines mount the share, and each protocol sees the other', async () => {
  const { s3 } = await machines.get('m2').info();
  const [smb = '', nfs = ''] = printed.match(/mount -t .*/g) ?? [];
  const login = `${s3.access_key},password=${s3.secret_key}`;
  for (const guest of guests) {
    await guest.shell(nfs.replace('/mnt', '/nfs'));
    await guest.shell(smb.replace('/mnt', '/smb').replace('ACCESS_KEY', login));
  }
  const [one, other] = guests;
  const sum = await one?.shell('head -c 8000000 /dev/urandom | tee /nfs/large | md5sum');
  expect(await other?.shell('md5sum < /smb/large')).toBe(sum);
  await one?.shell('ls /nfs > /dev/null');
  await other?.shell('echo hello > /smb/small');
  expect(await one?.shell('cat /nfs/small')).toBe('hello');
  await one?.shell('! mknod /nfs/device b 7 0');
});

test("the CSI driver's command mounts the share, and a snapshot cannot be written", async () => {
  const [guest] = guests;
  const context = { share: 'team', host: machines.sharedAddress, port: '2049' };
  await guest?.shell(`/usr/bin/${(await mountCommandOf(context, ['ro'])).join(' ')} /mnt`);
  expect(await guest?.shell('! touch /mnt/new; cat /mnt/small; umount /mnt')).toContain('hello');
  await machines.get('m2').pileus(['volume', 'snapshot', 'team']);
  await until(() => guest?.shell(`mount -t nfs4 ${context.host}:/snapshots /mnt`));
  expect(await guest?.shell('echo later > /nfs/small; cat /mnt/*/small')).toBe('hello');
  await guest?.shell('! rm -f /mnt/*/small && umount /mnt');
});

/** The lines that a guest has reported as synced. */
const syncedBy = (guest: Guest, protocol: string): string[] =>
  guest.console.match(new RegExp(`(?<=synced )${protocol}-\\d-\\d+(?=\\r)`, 'g')) ?? [];

test('clients append under a lock through two failovers, and lose no synced line', async () => {
  const [one, other] = guests;
  await one?.shell(
    '(flock /nfs/held sh -c "touch /has; sleep 9999" &); until [ -e /has ]; do sleep 1; done',
  );
  for (const [at, guest] of guests.entries()) {
    const loop = (protocol: string, lock: string, file: string) =>
      `(i=0; while [ ! -e /stop ]; do i=$((i+1)); line=${protocol}-${at}-$i; ${lock} sh -c "echo $line | dd of=${file} oflag=append conv=notrunc,fsync status=none" && echo synced $line; sleep 0.5; done &)`;
    await guest.shell(loop('nfs', 'flock -n /nfs/log', '/nfs/log'));
    await guest.shell(loop('smb', '', `/smb/log${at}`));
  }
  const writers = guests.flatMap((guest) =>
    ['nfs', 'smb'].map((protocol) => ({ guest, protocol })),
  );
  const secondsUntilEachWrites = () => {
    const startMs = performance.now();
    return Promise.all(
      writers.map(async ({ guest, protocol }) => {
        // An answer may have been on its way.
        const count = syncedBy(guest, protocol).length + 2;
        await until(() => syncedBy(guest, protocol).length >= count, { timeoutMs: 120_000 });
        return Math.round((performance.now() - startMs) / 1000);
      }),
    );
  };
  const pauses: number[] = [];
  for (const fault of ['powerOff', 'kill'] as const) {
    await secondsUntilEachWrites();
    const { server } = JSON.parse(
      await machines.get('m2').pileus(['share', 'show', 'team', '--json']),
    );
    await machines.get(server)[fault]();
    const seconds = await secondsUntilEachWrites();
    say(`${server}, ${fault}: NFS, SMB, NFS and SMB continued after ${seconds.join(', ')} s`);
    pauses.push(...seconds);
    expect(await other?.shell('flock -n /nfs/held echo taken || echo refused')).toContain(
      'refused',
    );
    await machines.get(server).boot();
    await untilHealthy(machines.all);
  }
  for (const guest of guests) await guest.shell('touch /stop; sleep 3');
  const synced = writers.flatMap(({ guest, protocol }) => syncedBy(guest, protocol));
  const stored = await other?.shell(
    'echo 3 > /proc/sys/vm/drop_caches; cat /nfs/log /nfs/log0 /nfs/log1',
  );
  const lines = new Set(stored?.split('\n'));
  say(`${synced.length} lines were synced`);
  expect(synced.filter((line) => !lines.has(line))).toEqual([]);
  // The deadline of docs/user/shares.md.
  expect(Math.max(...pauses)).toBeLessThanOrEqual(30);
});
