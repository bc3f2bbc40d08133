/** A plain libvirt guest that runs SQLite on its disks, and has initiators and an agent. */
import * as fs from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { librariesOf, makeFileSystem } from '../../cluster/database/database-disks.ts';
import type { Libvirtd } from '../../long/hypervisors/libvirtd.ts';
import { root, runOk } from '../../support/cloud.ts';

const builder = join(root, 'tools/guest-image');
const modules = [
  ...['failover', 'net_failover', 'virtio_net', 'nbd', 'scsi_common', 'scsi_mod', 'sd_mod'],
  ...['scsi_transport_iscsi', 'libiscsi', 'libiscsi_tcp', 'iscsi_tcp', 'virtio_console'],
];

export interface LedgerGuest {
  /** Shell commands for the guest, with the functions of `ledgers-init`. */
  readonly job: string;
  /** Elements of `<devices>`, and of `<domain>`. */
  readonly devices: string;
  readonly extensions: string;
}

/** Returns the function that reads its console. */
export async function startLedgerGuest(
  libvirt: Libvirtd,
  { job, devices, extensions }: LedgerGuest,
): Promise<() => string> {
  const path = (name: string) => join(libvirt.folder, name);
  const { os, rootDisk } = await makeBootFiles(libvirt.folder, job);
  const domain = `<domain type='qemu'><name>ledgers</name><memory unit='MiB'>192</memory>${os}
    <devices>
      <disk type='file'><source file='${rootDisk}'/><target dev='vda' bus='virtio'/></disk>
      ${devices}
      <interface type='user'><model type='virtio'/></interface>
      <serial type='file'><source path='${path('console')}'/></serial>
    </devices>${extensions}</domain>`;
  fs.writeFileSync(path('domain.xml'), domain);
  await libvirt.virsh('create', '--validate', path('domain.xml'));
  return () => fs.readFileSync(path('console'), 'utf8');
}

/** Returns the guest's `<os>` element, and the file of its root disk. */
export async function makeBootFiles(folder: string, job: string) {
  await runOk(join(builder, 'build.sh'), ['--boot', folder]);
  await makeRootDisk(folder, job);
  const os = `<os><type>hvm</type><kernel>${folder}/vmlinuz</kernel><initrd>${folder}/initrd.gz</initrd>
    <cmdline>console=ttyS0 quiet tsc=unstable no_timer_check</cmdline></os>`;
  return { os, rootDisk: join(folder, 'root.raw') };
}

async function makeRootDisk(folder: string, job: string): Promise<void> {
  const tree = join(folder, 'root');
  const put = (from: string, to: string) => {
    fs.mkdirSync(dirname(join(tree, to)), { recursive: true });
    fs.cpSync(fs.realpathSync(from), join(tree, to));
  };
  const unpacked = await unpackInitiators(folder);
  const initiators = fs.globSync(`${unpacked}/**/sbin/{iscsid,iscsiadm,nbd-client,qemu-ga}`);
  const programs = ['/usr/bin/sqlite3', ...initiators];
  const LD_LIBRARY_PATH = fs.globSync(`${unpacked}/{,usr/}lib/x86_64-linux-gnu`).join(':');
  for (const path of librariesOf(programs, { ...process.env, LD_LIBRARY_PATH }))
    put(path, path.replace(unpacked, ''));
  for (const path of [...programs, join(folder, 'busybox')]) put(path, `bin/${basename(path)}`);
  for (const applet of (await runOk(join(folder, 'busybox'), ['--list'])).trim().split('\n'))
    if (!fs.existsSync(join(tree, 'bin', applet)))
      fs.symlinkSync('busybox', join(tree, 'bin', applet));
  const kernel = join(process.env.GUEST_IMAGE_CACHE ?? join(builder, '.cache'), 'tree/usr/lib');
  for (const path of fs.globSync(`${kernel}/modules/**/{${modules.join()}}.ko`))
    put(path, `modules/${basename(path)}`);
  put(join(import.meta.dirname, 'ledgers-init'), 'sbin/init');
  fs.chmodSync(join(tree, 'sbin/init'), 0o755);
  for (const name of ['dev', 'proc', 'sys', 'run/lock', 'etc/iscsi'])
    fs.mkdirSync(join(tree, name), { recursive: true });
  const files = {
    job,
    'modules/list': modules.join('\n'),
    'etc/passwd': 'root:x:0:0::/:/bin/sh\n',
    'etc/iscsi/iscsid.conf': '',
    'etc/iscsi/initiatorname.iscsi': 'InitiatorName=iqn.2004-10.org.example:ledgers\n',
  };
  for (const [name, text] of Object.entries(files)) fs.writeFileSync(join(tree, name), text);
  makeFileSystem(tree, join(folder, 'root.raw'), { mebibytes: 64, label: 'pileus-root' });
}

/** They are not installed, because they would bring services onto this machine. */
async function unpackInitiators(folder: string): Promise<string> {
  const script = `apt-get -qq -o APT::Sandbox::User=root download nbd-client libnl-3-200 libnl-genl-3-200 \\
      qemu-guest-agent open-iscsi libopeniscsiusr '~n^libisns0'
    for file in *.deb; do dpkg-deb -x "$file" initiators; done`;
  await runOk('sh', ['-ec', script], { cwd: folder });
  return join(folder, 'initiators');
}

export function makeLedgerDisk(folder: string): string {
  const [empty, file] = [join(folder, 'empty'), join(folder, 'ledger.raw')];
  fs.mkdirSync(empty);
  makeFileSystem(empty, file, { mebibytes: 32, label: 'ledger' });
  return file;
}

/** Recovers a copy of the volume. Returns its integrity, and its number of entries and last one. */
export async function readLedger(uri: string, folder: string): Promise<string[]> {
  const script = `qemu-img convert -f raw -O raw "$0" disk
    e2fsck -p disk >&2 || [ $? = 1 ]
    debugfs -R 'rdump / .' disk >&2
    sqlite3 ledger.db 'PRAGMA integrity_check; SELECT count(*), max(n) FROM entries'`;
  const cwd = fs.mkdtempSync(join(folder, 'ledger-'));
  return (await runOk('sh', ['-ec', script, uri], { cwd })).trim().split(/[\n|]/);
}
