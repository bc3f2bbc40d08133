/** Finds and inspects an OVA's only disk, because the OVF description is not trusted. */
import type { StoredContent } from '../stored-content.ts';
import { type ContentFormat, type InspectionLimits, refuse } from './inspection.ts';
import { inspect } from './inspector.ts';
import { OvaChecker } from './ova.ts';

export interface Disk {
  readonly format: ContentFormat;
  readonly sizeBytes: number;
  /** The position of the disk's file within the content. */
  readonly offset: number;
  readonly bytes: number;
}

export async function diskInside(stored: StoredContent, limits: InspectionLimits): Promise<Disk> {
  const archive = new OvaChecker(limits);
  for await (const chunk of stored.read(0, stored.sizeBytes)) archive.feed(chunk);
  const promised = archive.finish(stored.sizeBytes);
  const member = archive.members.find(({ name }) => name === promised.detail);
  if (member === undefined) throw refuse('ova', 'its disk is missing');
  const { offset, bytes } = member;
  const { format, virtualBytes } = await inspect(stored.read(offset, bytes), limits);
  if (virtualBytes > promised.virtualBytes)
    throw refuse('ova', 'its disk is larger than its OVF descriptor declares');
  return { format, sizeBytes: virtualBytes, offset, bytes };
}
