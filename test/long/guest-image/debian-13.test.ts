/** The guest image, built from the packages of Debian 13. */
// @covers tools/guest-image
// @needs root guest debian-archive-keyring
import { execFile } from 'node:child_process';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { promisify } from 'node:util';
import { expect, onTestFinished, test } from 'vitest';
import { BOOT_MS, Guest } from '../../support/guest.ts';

const run = promisify(execFile);

test("the image builds from Debian 13's packages, boots, and grows its root", async () => {
  const folder = fs.mkdtempSync(`${tmpdir()}/guest-image-`);
  onTestFinished(() => fs.rmSync(folder, { recursive: true }));
  fs.chmodSync(folder, 0o755);
  fs.mkdirSync(`${folder}/lists/partial`, { recursive: true });
  const keyring = '/usr/share/keyrings/debian-archive-keyring.gpg';
  fs.writeFileSync(
    `${folder}/sources.list`,
    `deb [signed-by=${keyring}] http://deb.debian.org/debian trixie main\n`,
  );
  fs.writeFileSync(
    `${folder}/apt.conf`,
    `Dir::State "${folder}"; Dir::State::status "/dev/null"; Dir::Cache "${folder}";
     Dir::Etc::SourceList "${folder}/sources.list"; Dir::Etc::SourceParts "/dev/null";\n`,
  );
  const env = { ...process.env, APT_CONFIG: `${folder}/apt.conf`, GUEST_IMAGE_CACHE: folder };
  const disk = `${folder}/guest.qcow2`;
  await run(`${import.meta.dirname}/../../../tools/guest-image/build.sh`, [disk], { env });
  await run('qemu-img', ['resize', disk, '1G']);

  const guest = new Guest([
    '-device',
    'virtio-rng-pci',
    '-drive',
    `file=${disk},if=virtio`,
    '-nic',
    'user,model=virtio-net-pci,restrict=on',
  ]);
  onTestFinished(() => guest.kill());
  await guest.waitForOutput(/pileus-guest ready .*address=10\.0\.2\.15/, BOOT_MS);
  await guest.login();
  expect(
    await guest.shell(
      'uname -r; df -m /; . /usr/lib/pileus/common; start_ssh; pidof dropbear; qemu-ga --version',
    ),
  ).toMatch(/deb13.*\/dev\/vda +(9|10)\d\d .*\n\d+\s+QEMU Guest Agent/s);
});
