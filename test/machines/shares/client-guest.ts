/** Emulated machines with Debian's kernel, whose NFS and SMB clients the host may lack. */
import { join } from 'node:path';
import { runOk } from '../../support/cloud.ts';
import { BOOT_MS, Guest } from '../../support/guest.ts';

const modules =
  'virtio_pci virtio_net nfsv4 cifs nls_utf8 cmac gcm ccm ctr ghash hmac sha512_generic';

/** Writes `vmlinuz` and `initrd` into `folder`. */
export async function buildClientFiles(folder: string): Promise<void> {
  const init = `#!/bin/busybox sh
    /bin/busybox --install -s /bin
    mount -t proc proc /proc; mount -t devtmpfs dev /dev
    for module in $(cat /modules); do insmod $module; done
    echo booted; exec setsid cttyhack sh`;
  const script = `kernel=$(apt-cache depends linux-image-cloud-amd64 | sed -n 's/.*Depends: \\(linux-image-[0-9].*\\)$/\\1/p')
    apt-get -qq -o APT::Sandbox::User=root download $kernel busybox-static
    for deb in *.deb; do dpkg-deb -x $deb tree; done
    [ -d tree/lib ] || ln -s usr/lib tree/lib
    version=$(ls tree/lib/modules); depmod -b tree $version
    mkdir -p root/bin root/proc root/dev root/run root/nfs root/smb root/mnt
    cp tree/boot/vmlinuz-* vmlinuz; cp $(find tree -path "*/bin/busybox" -type f) root/bin/
    modprobe -d $PWD/tree -S $version -a --show-depends ${modules} | awk '$1 == "insmod" && !seen[$2]++ { print $2 }' |
      while read file; do cp $file root/; echo /$(basename $file); done > root/modules
    for program in /usr/bin/flock /usr/bin/mount; do
      cp --parents -L $program $(ldd $program | grep -o '/[^ ]*') root/
    done
    printf '%s\\n' "$init" > root/init; chmod +x root/init
    cd root; find . | bin/busybox cpio -o -H newc > ../initrd; rm -r ../tree`;
  await runOk('bash', ['-ec', script], { cwd: folder, env: { init }, timeoutMs: 600_000 });
}

/** Starts a guest with `address`, on the bridge that has `neighbour`. */
export async function bootClient(
  folder: string,
  { address, neighbour }: Record<'address' | 'neighbour', string>,
) {
  const octet = Number(address.split('.').at(-1));
  const tap = `shr${process.pid}-${octet}`;
  const mac = `02:70:63:00:01:${octet.toString(16)}`;
  const guest = new Guest([
    ...['-kernel', join(folder, 'vmlinuz'), '-initrd', join(folder, 'initrd')],
    ...['-append', 'console=ttyS0 quiet panic=-1 tsc=unstable no_timer_check mitigations=off'],
    ...['-nic', `tap,ifname=${tap},script=no,downscript=no,model=virtio-net-pci,mac=${mac}`],
    ...['-device', 'virtio-rng-pci'],
  ]);
  try {
    await guest.waitForOutput(/booted.*# /s, 2 * BOOT_MS);
    const [, bridge = ''] = (await runOk('ip', ['-o', 'address', 'show', 'to', neighbour])).split(
      /\s+/,
    );
    await runOk('ip', ['link', 'set', tap, 'master', bridge, 'up']);
    await guest.shell(
      `stty cols 2000; hostname client${octet}; ip link set eth0 up; ip address add ${address}/24 dev eth0`,
    );
    return guest;
  } catch (error) {
    await guest.kill();
    throw error;
  }
}
