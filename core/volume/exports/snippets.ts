/** What a host that Pileus does not manage pastes to use an export. These functions are pure. */
import { hash } from 'node:crypto';

/**
 * Only the snippets that apply to the export are present. All but the CA's snippet contain a
 * secret.
 */
export interface Snippets {
  /** Shell commands that `libvirt` and `libvirt_commandline` need first. */
  readonly libvirt_setup?: string;
  /** A `<disk>` element. */
  readonly libvirt: string;
  /** Replaces an NBD `<disk>` before libvirt 9.2, which ignores `<reconnect>`. */
  readonly libvirt_commandline?: string;
  /** Shell commands that `qemu` needs first. */
  readonly qemu_setup?: string;
  /** Options for `qemu-system-*`. */
  readonly qemu: string;
  readonly nbd_client?: string;
  readonly iscsiadm?: string;
}

interface Disk {
  readonly volumeId: string;
  readonly readOnly: boolean;
  /** An IPv6 address has no brackets. */
  readonly host: string;
  readonly port: number;
}

export interface NbdDisk extends Disk {
  readonly exportName: string;
  readonly tls?: NbdDiskTls | undefined;
}

/** QEMU takes a pre-shared key. libvirt and nbd-client know only certificates. */
export interface NbdDiskTls {
  readonly pskIdentity: string;
  readonly pskKey: string;
  /** The secret name that a client without the key presents. */
  readonly exportName: string;
  /** The cluster's CA, in PEM format. */
  readonly authority: string;
}

export interface IscsiDisk extends Disk {
  readonly portal: string;
  readonly target: string;
  readonly lun: number;
  readonly username: string;
  readonly password: string;
}

type Options = Readonly<Record<string, string | number | boolean | undefined>>;

/** How long requests wait for a new connection. It covers a restart of the whole cloud. */
const reconnectS = 3_600;
/** The NBD certificate of every member has this name, so it stays valid when addresses change. */
const tlsHostname = 'localhost';
/** libvirt's default, and the only folder for CA files that its AppArmor profile lets QEMU read. */
const libvirtCaFolder = '/etc/pki/qemu';
const keyFolder = 'pileus-keys';

export function nbdSnippets(disk: NbdDisk): Snippets {
  const { tls } = disk;
  const name = tls?.exportName ?? disk.exportName;
  const source = {
    protocol: 'nbd',
    name,
    ...(tls !== undefined && { tls: 'yes', tlsHostname }),
  };
  const caFile = `${libvirtCaFolder}/ca-cert.pem`;
  return {
    ...(tls !== undefined && {
      libvirt_setup: [
        '# This keeps a CA that the host already has there. If so, set nbd_tls_x509_cert_dir.',
        `mkdir -p ${libvirtCaFolder}`,
        withInput(`test -e ${caFile} || cat >${caFile}`, tls.authority),
      ].join('\n'),
    }),
    libvirt: libvirtDisk(disk, source, [`<reconnect delay='${reconnectS}'/>`]),
    libvirt_commandline: libvirtCommandLine({ ...disk, exportName: name }),
    ...(tls !== undefined && {
      qemu_setup: `(umask 077; mkdir -p ${keyFolder}; echo ${word(`${tls.pskIdentity}:${tls.pskKey}`)} >>${keyFolder}/keys.psk)`,
    }),
    qemu: qemuOptions(
      disk,
      nbdOptions(disk),
      tls && {
        'qom-type': 'tls-creds-psk',
        id: secretOf(disk),
        endpoint: 'client',
        dir: keyFolder,
        username: tls.pskIdentity,
      },
    ),
    nbd_client: nbdClient({ ...disk, exportName: name }),
  };
}

export function iscsiSnippets(disk: IscsiDisk): Snippets {
  const { portal, target, lun, username, password } = disk;
  // With a fixed UUID, the setup can be repeated, and a guest can migrate between such hosts.
  const uuid = hash('sha256', target).replace(
    /(.{8})(.{4})(.{4})(.{4})(.{12}).*/,
    '$1-$2-$3-$4-$5',
  );
  const secret = [
    "<secret ephemeral='no' private='yes'>",
    `  <uuid>${uuid}</uuid>`,
    `  <usage type='iscsi'><target>${xmlText(target)}</target></usage>`,
    '</secret>',
  ];
  const node = ['iscsiadm', '-m', 'node', '-p', portal, '-T', target];
  const settings = Object.entries({ authmethod: 'CHAP', username, password });
  return {
    libvirt_setup: [
      withInput('virsh secret-define /dev/stdin', secret.join('\n')),
      `printf %s ${word(password)} | virsh secret-set-value ${uuid} --file /dev/stdin --plain`,
    ].join('\n'),
    libvirt: libvirtDisk(disk, { protocol: 'iscsi', name: `${target}/${lun}` }, [
      `<auth${attributes({ username })}><secret type='iscsi' uuid='${uuid}'/></auth>`,
    ]),
    qemu: qemuOptions(
      disk,
      {
        driver: 'iscsi',
        transport: 'tcp',
        portal,
        target,
        lun,
        user: username,
        'password-secret': secretOf(disk),
      },
      { 'qom-type': 'secret', id: secretOf(disk), data: password },
    ),
    iscsiadm: [
      ['-o', 'new'],
      ...settings.map(([key, to]) => ['-o', 'update', '-n', `node.session.auth.${key}`, '-v', to]),
      ['--login'],
    ]
      .map((rest) => command([...node, ...rest]))
      .join('\n'),
  };
}

/** An I/O error pauses the guest, so that its file systems stay writable. */
function libvirtDisk(disk: Disk, source: Options, children: readonly string[]): string {
  return [
    "<disk type='network' device='disk'>",
    "  <driver name='qemu' type='raw' cache='none' discard='unmap' error_policy='stop'/>",
    `  <source${attributes(source)}>`,
    `    <host${attributes({ name: disk.host, port: disk.port })}/>`,
    ...children.map((child) => `    ${child}`),
    '  </source>',
    "  <target dev='vdb' bus='virtio'/>",
    `  <serial>${xmlText(serialOf(disk))}</serial>`,
    ...(disk.readOnly ? ['  <readonly/>'] : []),
    '</disk>',
  ].join('\n');
}

function libvirtCommandLine(disk: NbdDisk): string {
  const credentials = disk.tls && {
    'qom-type': 'tls-creds-x509',
    id: secretOf(disk),
    endpoint: 'client',
    dir: libvirtCaFolder,
  };
  const source = { ...nbdOptions(disk), 'tls-hostname': disk.tls && tlsHostname };
  // QEMU creates JSON devices last, so a device in the other syntax would take a slot that libvirt
  // has assigned.
  const device = JSON.stringify({ ...deviceOf(disk), werror: 'stop', rerror: 'stop' });
  return [
    "<qemu:commandline xmlns:qemu='http://libvirt.org/schemas/domain/qemu/1.0'>",
    ...[...backendArguments(disk, source, credentials), '-device', device].map(
      (value) => `  <qemu:arg${attributes({ value })}/>`,
    ),
    '</qemu:commandline>',
  ].join('\n');
}

function nbdOptions(disk: NbdDisk): Options {
  return {
    driver: 'nbd',
    'server.type': 'inet',
    'server.host': disk.host,
    'server.port': disk.port,
    'server.keep-alive': true,
    export: disk.exportName,
    'reconnect-delay': reconnectS,
    'tls-creds': disk.tls && secretOf(disk),
  };
}

function qemuOptions(disk: Disk, source: Options, secret: Options | undefined): string {
  return command([...backendArguments(disk, source, secret), '-device', keyValues(deviceOf(disk))]);
}

function backendArguments(disk: Disk, source: Options, secret: Options | undefined): string[] {
  const node = { 'node-name': nodeOf(disk), discard: 'unmap', 'read-only': disk.readOnly };
  return [
    ...(secret === undefined ? [] : ['-object', keyValues(secret)]),
    ...['-blockdev', keyValues({ ...source, ...node })],
  ];
}

function nbdClient({ host, port, exportName, readOnly, tls }: NbdDisk): string {
  const caFile = '/etc/pki/pileus/ca-cert.pem';
  const connect = [
    ...['nbd-client', host, String(port), '-name', exportName],
    ...(readOnly ? ['-readonly'] : []),
    ...(tls === undefined
      ? []
      : ['-enable-tls', '-cacertfile', caFile, '-tlshostname', tlsHostname]),
  ];
  return [
    ...(tls === undefined
      ? []
      : [withInput(`mkdir -p /etc/pki/pileus && cat >${caFile}`, tls.authority)]),
    'modprobe nbd',
    command(connect),
  ].join('\n');
}

const nodeOf = ({ volumeId }: Disk): string => `pileus-${volumeId.slice(0, 8)}`;
const secretOf = (disk: Disk): string => `${nodeOf(disk)}-secret`;
/** virtio-blk has room for 20 characters. */
const serialOf = ({ volumeId }: Disk): string => volumeId.slice(0, 20);
const deviceOf = (disk: Disk): Options => ({
  driver: 'virtio-blk-pci',
  drive: nodeOf(disk),
  serial: serialOf(disk),
});

/** QEMU's option syntax, in which a comma is doubled. */
const keyValues = (options: Options): string =>
  Object.entries(options)
    .filter(([, value]) => value !== undefined && value !== false)
    .map(([key, value]) => `${key}=${value === true ? 'on' : String(value).replaceAll(',', ',,')}`)
    .join(',');

const xmlText = (text: string): string =>
  text.replace(/[<>&'\n]/g, (character) => `&#${character.charCodeAt(0)};`);

const attributes = (values: Options): string =>
  Object.entries(values)
    .map(([name, value]) => ` ${name}='${xmlText(String(value))}'`)
    .join('');

const word = (text: string): string =>
  /^[\w.,:=/@+-]+$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`;

const command = (words: readonly string[]): string => words.map(word).join(' ');

/** The delimiter cannot be a line of PEM or of escaped XML. */
const withInput = (line: string, input: string): string =>
  `${line} <<'END_OF_INPUT'\n${input.trim()}\nEND_OF_INPUT`;
