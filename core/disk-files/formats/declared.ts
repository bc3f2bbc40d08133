/** Checks an image's declared format against its detected one. */
import type { ContentFormat, Inspection } from './inspection.ts';

/** The detected formats that each `disk_format` allows. AKI, ARI and AMI data is opaque. */
const allowed: Readonly<Record<string, readonly ContentFormat[]>> = {
  raw: ['raw'],
  ami: ['raw'],
  aki: ['raw'],
  ari: ['raw'],
  qcow2: ['qcow2'],
  iso: ['iso'],
  vdi: ['vdi'],
  vhd: ['vhd'],
  vhdx: ['vhdx'],
  vmdk: ['vmdk'],
};

export function findFormatMismatch(
  declared: { readonly diskFormat: string; readonly containerFormat: string },
  inspection: Inspection,
): string | undefined {
  const { diskFormat, containerFormat } = declared;
  // A compressed file or an archive is opaque. Its content is inspected on extraction.
  if (containerFormat === 'docker' || containerFormat === 'compressed') return undefined;
  const isArchive = inspection.format === 'ova' || inspection.format === 'ovf';
  if (isArchive && inspection.format === containerFormat) return undefined;
  if (containerFormat === 'ova')
    return `The image is declared an OVA but its content is ${inspection.format}. Create it with the container format bare.`;
  const formats = Object.hasOwn(allowed, diskFormat) ? allowed[diskFormat] : undefined;
  if (formats === undefined || formats.includes(inspection.format)) return undefined;
  const advice = isArchive
    ? `container_format ${inspection.format}`
    : `disk_format ${inspection.format}`;
  return `The image is declared ${diskFormat} but its content is ${inspection.format}: create it with ${advice}.`;
}
