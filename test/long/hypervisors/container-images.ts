/** Small container images of each kind, built from this machine's BusyBox and Dropbear. */
import { join } from 'node:path';
import { runOk } from '../../support/cloud.ts';

const script = `
mkdir rootfs && cd rootfs
mkdir -p bin sbin etc/dropbear root tmp www
for program in busybox dropbear; do
  cp $(command -v $program) bin/
  ldd bin/$program 2>/dev/null | grep -o '/[^ ]*' | xargs -r cp --parents -t .
done
for applet in $(busybox --list | grep -vx busybox); do ln -s busybox bin/$applet; done
ln -s ../bin/busybox sbin/init
printf 'root::0:0::/root:/bin/sh\\nwww:x:33:33::/www:/bin/sh\\n' >etc/passwd
printf '%s\\n' '::sysinit:/bin/echo booted' '::respawn:/bin/dropbear -FRs' '::respawn:-/bin/sh' '::shutdown:/bin/touch /shut-down' >etc/inittab
echo hello >www/index.html && touch www/removed
cd .. && tar -czf system.tar.gz -C rootfs .
umoci init --layout layout && umoci new --image layout:web
tar -cf layer.tar -C rootfs . && umoci raw add-layer --image layout:web layer.tar
mkdir -p upper/www && touch upper/www/.wh.removed
tar -cf layer.tar -C upper . && umoci raw add-layer --image layout:web layer.tar
umoci config --image layout:web --config.user www --config.workingdir /www --config.env GREETING=hello --config.entrypoint sh --config.cmd=-c \\
  --config.cmd 'trap exit TERM; echo $GREETING from $(id -un) with $(ls | cat); httpd -f & wait'
for kind in oci docker; do skopeo copy --quiet oci:layout:web $kind-archive:$kind.tar:web; done`;

/** `system` has an init, SSH and a console shell. The others run an unprivileged web server. */
export async function buildContainerImages(
  folder: string,
): Promise<Record<'system' | 'oci' | 'docker', string>> {
  await runOk('sh', ['-ec', script], { cwd: folder });
  return {
    system: join(folder, 'system.tar.gz'),
    oci: join(folder, 'oci.tar'),
    docker: join(folder, 'docker.tar'),
  };
}

/** A minimal system with systemd, from this machine's package sources. */
export async function buildDebianImage(folder: string): Promise<string> {
  const bootstrap =
    '. /etc/os-release; mmdebstrap --variant=essential --include=systemd-sysv $VERSION_CODENAME debian.tar $(ls /etc/apt/sources.list /etc/apt/sources.list.d/$ID.sources 2>/dev/null)';
  await runOk('sh', ['-ec', bootstrap], { cwd: folder, timeoutMs: 800_000 });
  return join(folder, 'debian.tar');
}
