/** The volumes in a guest's XML. libvirt prints it in one form, with an element on each line. */
import { join } from 'node:path';

/**
 * This path is the same on every host, so a guest's XML is too. It has a folder for each volume in
 * use.
 */
export const linksRoot = '/run/pileus-libvirt';

export interface GuestDisk {
  /** The whole element. */
  readonly xml: string;
  /** Such as `vdb`. */
  readonly target: string;
  /** The disk's volume, if the hook serves the disk. */
  readonly plugged: string | undefined;
}

const volumeId = '([0-9a-f-]{32,36})';
const pluggedPattern = new RegExp(`socket='${linksRoot}/${volumeId}/link'`);
/** The hook's disks, and the disks of the snippets: NBD, iSCSI and QEMU's command line. */
const volumePatterns = [
  pluggedPattern.source,
  `protocol='nbd' name='${volumeId}[.']`,
  `protocol='iscsi' name='[^':]*:volume-${volumeId}:`,
  `<qemu:arg value='driver=nbd,[^']*,export=${volumeId}[.,]`,
].map((source) => new RegExp(source, 'g'));

export const volumesIn = (domain: string): string[] =>
  volumePatterns.flatMap((pattern) => [...domain.matchAll(pattern)].flatMap(([, id]) => id ?? []));

export const disksIn = (domain: string): GuestDisk[] =>
  (domain.match(/^ {4}<disk .*?^ {4}<\/disk>\n/gms) ?? []).map((xml) => ({
    xml,
    target: /<target dev='([^']*)'/.exec(xml)?.[1] ?? '',
    plugged: pluggedPattern.exec(xml)?.[1],
  }));

/** What the guest sees of a disk, and so keeps when another disk takes its place. */
const keptPattern = /^ {6}<(?:target|boot|address|serial|wwn|blockio|geometry)\b.*/gm;

/** An I/O error pauses the guest, so that its file systems stay writable. */
export function diskElement(
  volume: string,
  place: { readonly target: string } | GuestDisk,
): string {
  const seen =
    'xml' in place
      ? (place.xml.match(keptPattern) ?? [])
      : [`<target dev='${place.target}' bus='virtio'/>`, `<serial>${volume.slice(0, 20)}</serial>`];
  return [
    "<disk type='network' device='disk'>",
    "<driver name='qemu' type='raw' cache='none' discard='unmap' error_policy='stop'/>",
    `<source protocol='nbd'><host transport='unix' socket='${join(linksRoot, volume, 'link')}'/></source>`,
    ...seen,
    '</disk>\n',
  ].join('\n');
}
