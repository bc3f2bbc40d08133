/** `pileus volume export`. */
import { type Command, Option } from 'commander';
import { Failure } from '#common/failure';
import { runnable } from '../../hints.ts';
import { cloudCommand, type OutputOptions, print, printDocument } from '../options.ts';
import { volumeCall } from './volume-call.ts';

/** Each snippet's key in the JSON output, and the only protocol that has the snippet. */
const snippets = {
  libvirt: { key: 'libvirt', only: undefined },
  'libvirt-setup': { key: 'libvirt_setup', only: undefined },
  'libvirt-commandline': { key: 'libvirt_commandline', only: 'nbd' },
  qemu: { key: 'qemu', only: undefined },
  'qemu-setup': { key: 'qemu_setup', only: undefined },
  'nbd-client': { key: 'nbd_client', only: 'nbd' },
  iscsiadm: { key: 'iscsiadm', only: 'iscsi' },
} as const;

const setups: Partial<Record<keyof typeof snippets, keyof typeof snippets>> = {
  libvirt: 'libvirt-setup',
  'libvirt-commandline': 'libvirt-setup',
  qemu: 'qemu-setup',
};

interface ExportOptions extends OutputOptions {
  readonly id?: string;
  readonly readOnly?: boolean;
  readonly iscsi?: boolean;
  readonly tls?: boolean;
  readonly snapshot?: string;
  readonly snippet?: keyof typeof snippets;
}

export function exportCommand(): Command {
  return cloudCommand(
    'export',
    'export a volume over NBD or iSCSI until `volume detach`, and print its address',
  )
    .argument('<volume>', 'id or name')
    .option('--iscsi', 'create an iSCSI target with CHAP credentials')
    .option('--tls', 'require TLS, and print the pre-shared key (default after `tls on`)')
    .option('--no-tls', 'export without TLS, for a client that has none')
    .option(
      '--id <id>',
      'a name for the attachment (default: nbd, or nbd-tls with --tls, or iscsi; then -ro if read-only, and the end of the id of a snapshot)',
    )
    .option('--read-only', 'export read-only')
    .option('--snapshot <snapshot>', 'export this snapshot, read-only, instead of the volume')
    .addOption(
      new Option('--snippet <client>', 'print only the text to paste for this client')
        .choices(Object.keys(snippets))
        .conflicts('json'),
    )
    .action(exportVolume);
}

async function exportVolume(volume: string, options: ExportOptions): Promise<void> {
  const { data, json, snippet, ...rest } = options;
  const only = snippet && snippets[snippet].only;
  if (only !== undefined && only !== (rest.iscsi === true ? 'iscsi' : 'nbd')) {
    const remedy = only === 'iscsi' ? 'Add --iscsi' : 'Omit --iscsi';
    throw new Failure('invalid', 'bad-arguments', `${snippet} is for ${only} exports. ${remedy}`);
  }
  const exported = await volumeCall({ data }, 'volume-export', { volume, ...rest });
  if (json === true) return print(exported);
  const { snippets: texts, warning, ...fields } = exported;
  if (warning !== undefined) process.stderr.write(`${runnable(warning)}\n`);
  if (snippet === undefined) {
    for (const [name, value] of Object.entries(fields)) print(`${name.padEnd(12)}${value}`);
    process.stderr.write('For a libvirt <disk> element, add --snippet libvirt. See also --help.\n');
  } else {
    printDocument(texts[snippets[snippet].key] ?? '# This export needs no setup.');
    const setup = setups[snippet];
    if (setup !== undefined && texts[snippets[setup].key] !== undefined)
      process.stderr.write(`The host first needs the commands of --snippet ${setup}.\n`);
  }
}
